// The callback of a transaction can run again, so it must not write to anything but its own group.
import { deepEqual, rejects } from "node:assert/strict";
import { defineCache, defineLocks, defineMachine, defineMap, defineQueue } from "../../../src/index.ts";
import { defineDatabase, openDatabase } from "../../../src/sqlite/index.ts";
import { simulatedGateway } from "../../support/gateway.ts";
import { Counter, counted, scenario } from "../../support/groups/nodes.ts";
import { openTestedClient } from "../client/built.ts";

const Stock = defineMap<string, number>("stock");
const Mails = defineQueue<string>("mails");
const Keyed = defineMachine("keyed", {
  state: () => ({ ticks: 0 }),
  commands: { tick: (state) => ++state.ticks },
  idempotency: { keepMs: 60_000 },
});
const token = "a-token-for-these-tests";

scenario("a transaction that writes to another group fails, and writes nothing anywhere", async (nodes) => {
  const network = await nodes.start("ada");
  const [shop, other] = [
    network.collections.join("shop", { expect: 1 }),
    network.collections.join("other", { expect: 1 }),
  ];
  const counter = network.groups.join("counter", { machine: Counter, expect: 1 });
  const keyed = network.groups.join("keyed", { machine: Keyed, expect: 1 });
  const db = openDatabase(network, defineDatabase("log", { migrations: ["CREATE TABLE log (tag)"] }), { expect: 1 });
  await network.when.ready();
  const gateway = simulatedGateway({ group: other, collections: [Mails], token });
  const env = nodes.world.env("client");
  const own = { clock: env.clock, random: env.random, after: env.after.bind(env), warn: () => {} };
  const client = openTestedClient(own, "http://127.0.0.1/", { token, fetch: gateway.fetch });
  const [stock, otherStock, mails] = [shop.collection(Stock), other.collection(Stock), other.collection(Mails)];
  const writes = [
    () => mails.add("thanks"),
    () => otherStock.set("tea", 1),
    () => otherStock.setMany([["tea", 1]]),
    () => other.transaction((on) => on(otherStock).set("tea", 1)),
    () => other.collection(defineLocks("doors")).acquire("front"),
    () => counter.execute({ add: 1 }),
    () => keyed.execute("tick", { idempotencyKey: "once" }),
    () => db.query("INSERT INTO log VALUES (1)"),
    () => db.connect().exec("INSERT INTO log VALUES (1)"),
    () => client.collection(Mails).add("thanks"),
  ];
  for (const write of writes) {
    const selling = shop.transaction((on) => {
      on(stock).set("tea", 0);
      write().catch(() => {});
    });
    await rejects(selling, { code: "bad-option", message: /another group/ }, String(write));
  }
  await nodes.sleep(100);
  const { rows } = await db.query("SELECT * FROM log");
  deepEqual([stock.size, otherStock.size, mails.counts.waiting, await counted(counter), rows], [0, 0, 0, 0, []]);
  for (const write of writes) await write();
  await client.close();
  await gateway.close();
});

scenario("a transaction can read another group, even a cache that reports its reads", async (nodes) => {
  const { collections } = await nodes.start("ada");
  const [shop, other] = [collections.join("shop", { expect: 1 }), collections.join("other", { expect: 1 })];
  const [stock, prices] = [shop.collection(Stock), other.collection(defineCache<string, number>("prices"))];
  await Promise.all([shop.when.online(), prices.set("tea", 4)]);
  for (let round = 0; round < 3; round++) {
    await shop.transaction((on) => on(stock).increment("sales", prices.get("tea")));
    await nodes.sleep(5_000);
  }
  deepEqual(stock.get("sales"), 12);
});
