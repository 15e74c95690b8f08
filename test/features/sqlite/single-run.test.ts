// The callback of a transaction runs at most once, and still takes part in group commit.
import { deepEqual, doesNotReject, equal, ok, rejects } from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { describe, it } from "node:test";
import * as kysely from "kysely";
import { type Database, kyselyOf, type Queryable } from "../../../src/sqlite/index.ts";
import { durationOf } from "../topics/kit.ts";
import { concurrently, order, seesDoomed, withShop } from "./group-commit-kit.ts";
import { type Cluster, column, OPTIMISTIC } from "./kit.ts";
import { byRole } from "./member-kit.ts";
import { AUDIT, increment, incrementAll, ORMS, type Orm, runnerOf, totalsOf } from "./single-run-kit.ts";

const ALONE = { members: 1 };
const BUSY = { outcome: "not-applied", details: { reason: "conflict", sqliteCode: "SQLITE_BUSY" } };

it("runs each callback once on three members, although it pauses", () =>
  withShop(async ({ sim, dbs }) => {
    const controlled = async (db: Database): Promise<void> => {
      const tx = await kyselyOf<kysely.Kysely<object>>(kysely, db).startTransaction().execute();
      await increment(runnerOf(tx), () => sim.sleep(10));
      await tx.commit().execute();
    };
    const [runs] = await Promise.all([incrementAll(dbs, 24, () => sim.sleep(10)), ...dbs.map(controlled)]);
    deepEqual([runs, await totalsOf(dbs[0])], [24, { counter: 27, audits: 0 }]);
  }));

it("takes no lock and runs again with `optimistic`", () =>
  withShop(async ({ dbs: [db] }) => {
    const meddle = AsyncResource.bind(() => db.query("UPDATE counter SET n = n + 10"), "mosaik");
    for (const ormOf of Object.values(ORMS)) {
      let runs = 0;
      await ormOf(db, { optimistic: true }).transaction((run) => increment(run, async () => ++runs === 1 && meddle()));
      equal(runs, 2);
      await rejects(async () => ormOf(db, { optimistic: "no" as never }).transaction(async () => {}), {
        code: "bad-option",
        message: /optimistic/,
      });
    }
    deepEqual(await totalsOf(db), { counter: 33, audits: 0 });
  }, ALONE));

it("runs once behind a wrapper that drops the options", () =>
  withShop(async ({ sim, dbs: [db] }) => {
    const transaction: Database["transaction"] = (work) => db.transaction(work);
    const orm = ORMS.Drizzle({ query: db.query, transaction } as Database);
    let runs = 0;
    await concurrently(2, () => orm.transaction((run) => increment(run, () => sim.sleep(10 + ++runs))));
    deepEqual([runs, await totalsOf(db)], [2, { counter: 2, audits: 0 }]);
  }, ALONE));

it("counts only the application's statements toward the limit of a Kysely transaction", () =>
  withShop(async ({ dbs: [db] }) => {
    const orm = kyselyOf<kysely.Kysely<{ orders: { id: number; tag?: string } }>>(kysely, db);
    let statements = 0;
    const endless = orm.transaction().execute(async (tx) => {
      const insert = tx.insertInto("orders").values({ id: 1 });
      const upsert = insert.onConflict((conflict) => conflict.column("id").doUpdateSet({ tag: "again" }));
      for (; ; statements++)
        await ([insert, upsert][statements] ?? tx.selectNoFrom(({ lit }) => lit(1).as("one"))).execute();
    });
    await rejects(endless, /at most 1000 statements/);
    equal(statements, 1_000);
  }, ALONE));

describe("a call from the callback that is not part of the transaction", () => {
  const CALLS: Record<string, (orm: Orm, db: Database) => Promise<unknown>> = {
    "writes on the root": ({ root }) => concurrently(5, () => root(AUDIT)),
    "transactions with writes on the root": (orm) =>
      concurrently(5, () => orm.transaction((run) => run("SELECT n FROM counter").then(() => orm.root(AUDIT)))),
    "optimistic transactions": (_, db) => concurrently(5, () => db.transaction((tx) => tx.query(AUDIT), OPTIMISTIC)),
    "transactions of connections": (_, db) =>
      concurrently(5, async () => {
        await using connection = db.connect();
        for (const text of ["BEGIN", "SELECT count(*) FROM log", AUDIT, "COMMIT"]) await connection.query(text);
      }),
  };
  it("borrows the lock, so no other transaction gets in between", () =>
    withShop(async ({ nodes, dbs }) => {
      let counter = 0;
      for (const [name, call] of Object.entries(CALLS)) {
        const ms = await durationOf(nodes[0], async () => equal(await incrementAll(dbs, 9, call), 9));
        counter += 9;
        deepEqual(await totalsOf(dbs[0]), { counter, audits: 5 * counter }, name);
        ok(ms < 1_000, `${name} took ${ms} ms`);
      }
    }));

  it("does not slow a burst of 400 callers down to their deadline", () =>
    withShop(async ({ dbs }) => {
      equal(await incrementAll(dbs, 400, ({ root }) => root("SELECT 1").then(() => root(AUDIT))), 400);
      deepEqual(await totalsOf(dbs[0]), { counter: 400, audits: 400 });
    }));

  it("keeps its order, and stays if the transaction rolls back", () =>
    withShop(async ({ dbs: [db] }) => {
      const large = new Uint8Array(1_100_000);
      const failed = db.transaction(async (tx) => {
        await order(tx);
        await Promise.all([db.query("INSERT INTO log VALUES (length(?))", [large]), db.query(AUDIT)]);
        throw new Error("sold out");
      });
      await rejects(failed, /sold out/);
      deepEqual(await column(db, "SELECT tag FROM log ORDER BY rowid"), [large.length, null]);
      deepEqual(await column(db, "SELECT id FROM orders"), []);
    }, ALONE));

  it("waits for the commit if the callback does not pause", () =>
    withShop(async ({ dbs: [db] }) => {
      let other: Promise<unknown> | undefined;
      await ORMS.Drizzle(db).transaction((run) =>
        increment(run, async () => {
          other = db.query("UPDATE counter SET n = n * 10");
        }),
      );
      await other;
      deepEqual(await totalsOf(db), { counter: 10, audits: 0 });
    }, ALONE));

  it("keeps the lock if it outlasts the transaction", () =>
    withShop(async ({ sim, dbs: [db, other] }) => {
      const orm = ORMS.Kysely(db);
      let inner: Promise<unknown> | undefined;
      const outer = orm.transaction(async (run) => {
        await run(AUDIT);
        inner = orm.transaction((own) => increment(own, () => sim.sleep(500)));
        await sim.sleep(100);
      });
      await Promise.all([outer, sim.sleep(50).then(() => other.query("UPDATE counter SET n = n * 10"))]);
      await doesNotReject(async () => inner);
      deepEqual(await totalsOf(db), { counter: 10, audits: 1 });
    }));

  it("fails the transaction if it changes what the callback has read", () =>
    withShop(async ({ dbs }) => {
      let writes = 0;
      const meddle = ({ root }: Orm) => root(`UPDATE counter SET n = ${++writes}`);
      await rejects(incrementAll(dbs, 1, meddle), { ...BUSY, message: /outside of `tx`/ });
      deepEqual([writes, await totalsOf(dbs[0])], [1, { counter: 1, audits: 0 }]);
    }, ALONE));
});

describe("a slow callback", () => {
  it("keeps the lock during a pause of nine seconds, also while plain writes wait", () =>
    withShop(async ({ sim, dbs }) => {
      let pauses = 0;
      const audits = sim.sleep(500).then(() => Promise.all(dbs.map((db) => db.query(AUDIT))));
      const committed = incrementAll(dbs, 6, () => sim.sleep(pauses++ === 0 ? 9_000 : 0));
      await doesNotReject(committed);
      equal(await committed, 6);
      await audits;
      deepEqual(await totalsOf(dbs[0]), { counter: 6, audits: 3 });
    }));

  it("lets writes of another context through in their order, because it may be awaiting them", () =>
    withShop(async ({ dbs }) => {
      const [db] = dbs;
      const log = (tag: number) => db.query("INSERT INTO log VALUES (?)", [tag]);
      const audit = AsyncResource.bind(() => concurrently(3, log).then(() => log(3)), "mosaik");
      let pauses = 0;
      equal(await incrementAll([db], 4, async () => pauses++ === 0 && audit()), 4);
      deepEqual(await column(db, "SELECT tag FROM log ORDER BY rowid"), [0, 1, 2, 3]);
      deepEqual(await totalsOf(db), { counter: 4, audits: 4 });
    }));

  it("fails at its deadline if it awaits another member's write, which then goes through", () =>
    withShop(async ({ sim, dbs: [db, other] }) => {
      let audited: Promise<unknown> | undefined;
      const audit = () => (audited = sim.sleep(500).then(() => other.query(AUDIT)));
      await rejects(incrementAll([db], 1, audit), { outcome: "not-applied", message: /deadline/ });
      await audited;
      deepEqual(await totalsOf(db), { counter: 0, audits: 1 });
    }));

  it("ends after `timeoutMs`", () =>
    withShop(
      async ({ sim, nodes, dbs }) => {
        const late = () =>
          rejects(
            incrementAll(dbs, 1, () => sim.sleep(2_500)),
            { outcome: "not-applied" },
          );
        ok((await durationOf(nodes[0], late)) < 2_100);
        await sim.sleep(1_000);
        deepEqual(await totalsOf(dbs[0]), { counter: 0, audits: 0 });
      },
      { ...ALONE, timeoutMs: 2_000 },
    ));

  for (const end of ["the deadline", "closing the database", "closing the network"])
    it(`does not start only to be failed by ${end}`, () =>
      withShop(async ({ sim, nodes: [node], dbs: [db] }) => {
        let [runs, commits] = [0, 0];
        const slow = async (tx: Queryable): Promise<void> => {
          runs++;
          await order(tx);
          await sim.sleep(900);
        };
        const all = concurrently(16, () => db.transaction(slow).then(() => commits++, String));
        await sim.sleep(100);
        if (end !== "the deadline") await (end.includes("network") ? node.network : db).close();
        await all;
        // Closing ends the callback that is running when its time is up.
        const failures = end === "the deadline" ? 0 : 1;
        ok(commits >= 5 && commits < 16 && runs <= commits + failures, `${runs} runs, ${commits} commits`);
      }, ALONE));
});

describe("a fault during the callback", () => {
  it("does not take its lock if another handle closes, as in a hot reload", () =>
    withShop(async ({ sim, nodes: [node], dbs: [db], open }) => {
      const old = open(node);
      const closed = sim.sleep(150).then(() => old.close());
      equal(await incrementAll([db], 4, () => sim.sleep(100)), 4);
      await closed;
      deepEqual(await totalsOf(db), { counter: 4, audits: 0 });
    }, ALONE));

  it("does not fail it if the leader crashes", () =>
    withShop(async (cluster) => {
      const { 0: leader, 1: one, 2: other } = byRole(cluster);
      let pauses = 0;
      const crash = async (): Promise<void> => {
        if (++pauses === 2) leader.node.crash();
      };
      equal(await incrementAll([one.db, other.db], 8, (orm) => crash().then(() => orm.root(AUDIT))), 8);
      deepEqual(await totalsOf(one.db), { counter: 8, audits: 8 });
    }));

  it("fails it as not applied if its member has lost the lock to a conflicting write", () =>
    withShop(
      async (cluster) => {
        const { 0: leader, 1: follower } = byRole(cluster);
        let runs = 0;
        const disconnect = async (): Promise<void> => {
          runs++;
          cluster.sim.cut(
            follower.node,
            cluster.nodes.filter((node) => node !== follower.node),
          );
          await leader.db.query("UPDATE counter SET n = 10");
          cluster.sim.heal();
        };
        await rejects(incrementAll([follower.db], 1, disconnect), BUSY);
        deepEqual([runs, await totalsOf(leader.db)], [1, { counter: 10, audits: 0 }]);
      },
      { timeoutMs: 20_000 },
    ));
});

describe("group commit", () => {
  /** Runs `work` in a group, behind a transaction that `abort` ends before its commit is sent. */
  function behindDoomed<T>({ dbs: [db] }: Cluster, work: (tx: Queryable, abort: () => void) => Promise<T>): Promise<T> {
    const controller = new AbortController();
    db.transaction((tx) => tx.query("INSERT INTO log VALUES ('doomed')"), { signal: controller.signal }).catch(
      () => {},
    );
    return db.transaction((tx) => work(tx, () => controller.abort()));
  }

  it("shares round trips, whether callbacks write, throw or only read", () =>
    withShop(async (cluster) => {
      const { 0: leader, 1: follower } = byRole(cluster);
      const followers = cluster.nodes.filter((node) => node !== leader.node);
      cluster.sim.link(leader.node, followers, { delayMs: 20 });
      const declined = (tx: Queryable) => order(tx).then((id) => (id > 17 ? Promise.reject(new Error("no")) : id));
      for (const work of [order, declined, seesDoomed] as ((tx: Queryable) => Promise<unknown>)[]) {
        const all = () => concurrently(16, () => follower.db.transaction(work).catch(() => {}));
        const ms = await durationOf(follower.node, all);
        ok(ms < 200, `${work.name} took ${ms} ms`);
      }
      deepEqual(await column(leader.db, "SELECT count(*) FROM orders"), [17]);
    }));

  it("reports a callback's error once the writes that it has seen have committed, and undoes its own", () =>
    withShop(async (cluster) => {
      const [db] = cluster.dbs;
      const failed = behindDoomed(cluster, async (tx) => {
        await order(tx);
        await tx.query("INSERT INTO log VALUES ('doomed')");
      });
      const next = db.transaction(order);
      await rejects(failed, /UNIQUE/);
      deepEqual((await db.query("SELECT tag FROM log", [], { consistency: "weak" })).rows, [{ tag: "doomed" }]);
      deepEqual([await next, await column(db, "SELECT id FROM orders")], [1, [1]]);
    }, ALONE));

  for (const ending of ["returns", "throws", "writes"])
    it(`fails a callback that has seen a write that never commits, and then ${ending}`, () =>
      withShop(async (cluster) => {
        let runs = 0;
        const result = behindDoomed(cluster, async (tx, abort) => {
          runs++;
          ok(await seesDoomed(tx));
          if (ending === "writes") await order(tx);
          abort();
          if (ending === "throws") throw new Error("a duplicate");
        });
        await rejects(result, BUSY);
        deepEqual([runs, await column(cluster.dbs[0], "SELECT id FROM orders")], [1, []]);
      }, ALONE));
});
