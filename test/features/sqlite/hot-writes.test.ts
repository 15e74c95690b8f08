import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { describe, it } from "node:test";
import { Engine } from "../../../src/sqlite/file/engine.ts";
import type { Database, Queryable } from "../../../src/sqlite/index.ts";
import { durationOf } from "../topics/kit.ts";
import { concurrently, makeHot, order, withShop } from "./group-commit-kit.ts";
import { column, OPTIMISTIC } from "./kit.ts";
import { replacing } from "./member-kit.ts";

async function increment(tx: Queryable): Promise<number> {
  const n = Number((await tx.query("SELECT n FROM counter")).rows[0]?.n) + 1;
  await tx.query("UPDATE counter SET n = ?", [n]);
  return n;
}

describe("a hot write", () => {
  for (const [work, runsMax] of [
    [order, 1],
    [increment, 2],
  ] as const)
    it(`lets each ${work.name} on three members commit by run ${runsMax}, with a distinct result`, () =>
      withShop(async ({ dbs }) => {
        for (const db of dbs) await makeHot(db, work);
        const runs: number[] = [];
        const results = await concurrently(30, (at) =>
          (dbs[at % 3] as Database).transaction((tx) => {
            runs[at] = (runs[at] ?? 0) + 1;
            return work(tx);
          }, OPTIMISTIC),
        );
        deepEqual(
          results.sort(),
          Array.from(results.keys(), (at) => 37 + at),
        );
        equal(Math.max(...runs), runsMax);
      }));

  it("takes the lock only after many conflicts, and stops taking it once they end", () =>
    withShop(async ({ sim, dbs: [db] }) => {
      const commandsOfOrder = async (): Promise<number> => {
        const { position } = db.group;
        await db.transaction(order, OPTIMISTIC);
        return db.group.position - position;
      };
      for (let round = 0; round < 10; round++) await concurrently(2, () => db.transaction(order, OPTIMISTIC));
      equal(await commandsOfOrder(), 1);
      await makeHot(db);
      equal(await commandsOfOrder(), 2);
      await sim.sleep(2_000);
      equal(await commandsOfOrder(), 1);
    }));

  it("waits only until its deadline, and leaves the lock free", () =>
    withShop(async ({ dbs: [db, other] }) => {
      await makeHot(db);
      await using holder = other.connect();
      await holder.query("BEGIN");
      await concurrently(40, () =>
        rejects(db.transaction(order, { timeoutMs: 200, optimistic: true }), { code: "command-rejected" }),
      );
      await holder.query("ROLLBACK");
      equal(await other.transaction(order, { timeoutMs: 900, optimistic: true }), 13);
    }));

  it("lets plain writes and reads pass a long line of slow callbacks", () =>
    withShop(async ({ sim, dbs }) => {
      const [db] = dbs;
      await makeHot(db);
      const slowly = (push: Engine["push"]): Engine["push"] =>
        function (this: Engine, requests) {
          void sim.sleep(100).then(() => push.call(this, requests));
        };
      await replacing(Engine.prototype, "push", slowly, async () => {
        const orders = concurrently(32, () => db.transaction(order, { timeoutMs: 60_000, optimistic: true }));
        await sim.sleep(1_000);
        const calls = ["INSERT INTO log VALUES (NULL)", "SELECT 1"];
        await Promise.all(dbs.flatMap((one) => calls.map((sql) => one.query(sql, [], { timeoutMs: 2_000 }))));
        equal(new Set(await orders).size, 32);
        await sim.sleep(500);
      });
    }));
});

describe("a write from the context of a callback that holds the lock", () => {
  const AUDIT = "INSERT INTO log VALUES (NULL)";
  const WRITES = {
    query: (db: Database) => db.query(AUDIT),
    transaction: (db: Database) => db.transaction((tx) => tx.query(AUDIT), OPTIMISTIC),
    connection: async (db: Database) => {
      await using connection = db.connect();
      await connection.exec(`BEGIN; ${AUDIT}; COMMIT`);
    },
  };

  function inThirdRun<T>(db: Database, work: (tx: Queryable) => Promise<T>): Promise<unknown> {
    let runs = 0;
    return db.transaction(async (tx) => {
      await increment(tx);
      return ++runs < 3 ? db.query("UPDATE counter SET n = n + 1") : work(tx);
    }, OPTIMISTIC);
  }

  for (const [name, write] of Object.entries(WRITES))
    it(`passes quickly if the callback awaits it, as a ${name}`, () =>
      withShop(async ({ nodes: [node], dbs: [db] }) => {
        const waitedMs = await inThirdRun(db, () => durationOf(node, () => write(db)));
        ok(Number(waitedMs) < 250, `${waitedMs} ms`);
      }));

  it("waits while the callback continues its statements", () =>
    withShop(async ({ sim, dbs: [db] }) => {
      let write: Promise<unknown> | undefined;
      await inThirdRun(db, async (tx) => {
        write ??= db.query("INSERT INTO log VALUES ('outside')");
        for (let n = 0; n < 40; n++) await sim.sleep(5).then(() => tx.query("SELECT 1"));
        await tx.query("INSERT INTO log VALUES ('inside')");
      });
      await write;
      deepEqual(await column(db, "SELECT tag FROM log ORDER BY rowid"), ["inside", "outside"]);
    }));

  it("does not stall other transactions, and commits once they have ended", () =>
    withShop(async ({ dbs: [db] }) => {
      const others = concurrently(8, async () => {
        for (let n = 0; n < 8; n++) await db.transaction(order, { timeoutMs: 900, optimistic: true });
      });
      const audited = db.transaction(async (tx) => [await order(tx, "audited"), await db.query(AUDIT)], OPTIMISTIC);
      const [[id]] = await Promise.all([audited, others]);
      deepEqual(await column(db, "SELECT id FROM orders WHERE tag = 'audited'"), [id]);
    }));
});
