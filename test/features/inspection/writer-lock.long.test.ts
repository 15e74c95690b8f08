// The status and the error of a late call name the node that holds a database's writer lock.
import { doesNotMatch, match, rejects } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { statusCommand } from "./status-kit.ts";
import { holdLock, INSERT, startSales } from "./writer-lock-kit.ts";

const SEEDS = [1];

scenario(
  "the writer lock is listed while calls wait for it, with its holder, the duration and each waiting call",
  async (nodes) => {
    const { ada, bob, cyd } = await startSales(nodes);
    const status = statusCommand(nodes);
    const commit = await holdLock(nodes, bob);
    await nodes.sleep(20_000);
    doesNotMatch((await status()).text, /LOCK/);
    const calls = [ada.query(INSERT), ada.query(INSERT), bob.query(INSERT), cyd.connect().query("BEGIN")];
    await nodes.sleep(1_000);
    match(
      (await status()).text,
      /^LOCK +KEY +HOLDER +HELD AT LEAST +WAITING\nsales +writer lock +bob +2[12] s +4\n\n/m,
    );
    await commit();
    await Promise.all(calls);
    doesNotMatch((await status()).text, /LOCK/);
  },
  SEEDS,
);

scenario(
  "each kind of call that times out behind the lock names its holder, and then no longer counts as waiting",
  async (nodes) => {
    const { ada, bob, cyd } = await startSales(nodes);
    await holdLock(nodes, bob);
    const late = {
      code: "group-offline",
      outcome: "not-applied",
      message: /writer lock, which `bob` at \S+ has held for [23]\.\d s/,
    };
    const options = { timeoutMs: 2_000 };
    const calls = [
      ada.query(INSERT, [], options),
      ada.transaction((tx) => tx.query(INSERT), options),
      ada.connect().query("BEGIN", [], options),
      bob.query(INSERT, [], options),
      // The second one waits for the first, which is sent in parts.
      cyd.query("INSERT INTO sales VALUES (?)", [new Uint8Array(3 * 2 ** 20)], options),
      cyd.query(INSERT, [], options),
    ];
    await Promise.all(calls.map((call) => rejects(call, late)));
    await nodes.sleep(1_000);
    doesNotMatch((await statusCommand(nodes)()).text, /LOCK/);
  },
  SEEDS,
);

scenario(
  "the writer lock of a database with a secret needs that secret",
  async (nodes) => {
    const secret = "the secret of the database";
    const { ada, bob } = await startSales(nodes, undefined, secret);
    await holdLock(nodes, bob);
    ada.query(INSERT).catch(() => undefined);
    await nodes.sleep(1_000);
    const status = statusCommand(nodes);
    doesNotMatch(JSON.stringify(await status()), /writer ?lock|sales/i);
    match((await status(secret)).text, /^sales +writer lock +bob /m);
  },
  SEEDS,
);
