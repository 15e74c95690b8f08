// A lone strong read runs on the thread while the leader confirms it.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { describe, it } from "node:test";
import { internalsOf } from "../../../src/network/index.ts";
import type { SimNode } from "../../../src/sim/index.ts";
import type { Database } from "../../../src/sqlite/index.ts";
import { SqlConnection } from "../../../src/sqlite/sql/connection.ts";
import { HostFailure } from "../../../src/sqlite/sql/outcome.ts";
import { durationOf } from "../topics/kit.ts";
import { REPORT, withSlowReports } from "./busy-thread.ts";
import { type Cluster, column, withDatabase } from "./kit.ts";
import { byRole, COMPACTING, insert, replacing } from "./member-kit.ts";

const COUNT = "SELECT count(*) FROM t";
const COUNT_TO =
  "SELECT max(n) AS n FROM (WITH RECURSIVE c(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM c WHERE n < ?) SELECT n FROM c)";
const DELAY_MS = 10;

type Member = { readonly node: SimNode; readonly db: Database };

interface Scene extends Cluster {
  readonly leader: Member;
  readonly follower: Member;
  readonly third: Member;
  /** The text of each `SELECT` that any member has run. */
  readonly runs: string[];
  /** Called before each of those runs. */
  onRun: (sql: string) => void;
}

function withScene(scenario: (scene: Scene) => Promise<void>): Promise<void> {
  return withDatabase(COMPACTING, async (cluster) => {
    await insert(cluster.dbs[0], 1);
    await cluster.sim.sleep(100);
    const { 0: leader, 1: follower, 2: third } = byRole(cluster);
    cluster.sim.link(follower.node, [leader.node, third.node], { delayMs: DELAY_MS });
    const scene: Scene = { ...cluster, leader, follower, third, runs: [], onRun: () => {} };
    const record = (run: SqlConnection["run"]): SqlConnection["run"] =>
      function (this: SqlConnection, sql, params) {
        if (sql.startsWith("SELECT")) scene.onRun(scene.runs[scene.runs.push(sql) - 1] as string);
        return run.call(this, sql, params);
      };
    await replacing(SqlConnection.prototype, "run", record, () => scenario(scene));
  });
}

/** Makes the next run of this statement an early one. */
async function warmUp({ runs }: Scene, db: Database, sql = COUNT, params: number[] = []): Promise<void> {
  for (let n = 0; n < 4; n++) await db.query(sql, params);
  runs.length = 0;
}

/** How many statements the follower has run before the leader can have confirmed these reads. */
async function earlyRunsOf({ sim, runs }: Scene, read: () => Promise<unknown>): Promise<number> {
  runs.length = 0;
  const [, count] = await Promise.all([read(), sim.sleep(DELAY_MS).then(() => runs.length)]);
  return count;
}

describe("a lone strong read", () => {
  for (const role of ["leader", "follower"] as const)
    it(`waits for the thread and the confirmation concurrently on the ${role}`, () =>
      withScene(async (scene) => {
        const { sim, leader, third } = scene;
        const { node, db } = scene[role];
        sim.link(leader.node, third.node, { delayMs: DELAY_MS });
        await withSlowReports(sim, 15, async () => {
          const firstMs = await durationOf(node, () => db.query(REPORT));
          await warmUp(scene, db, REPORT);
          const laterMs = await durationOf(node, () => db.query(REPORT));
          ok(laterMs >= 2 * DELAY_MS && laterMs < firstMs - 10, `${firstMs} ms, then ${laterMs} ms`);
          deepEqual(scene.runs, [REPORT]);
        });
      }));

  it("is not run early next to other reads", () =>
    withScene(async (scene) => {
      const readTwice = () => Promise.all([scene.follower.db.query(COUNT), scene.follower.db.query(COUNT)]);
      await warmUp(scene, scene.follower.db);
      const counts: number[] = [];
      for (let n = 0; n < 5; n++) counts.push(await earlyRunsOf(scene, readTwice));
      deepEqual(counts, [1, 0, 0, 0, 0]);
    }));

  it("is run early only if its statement was quick last time", () =>
    withScene(async (scene) => {
      const { node, db } = scene.follower;
      const { clock } = internalsOf(node.network).env;
      await warmUp(scene, db, REPORT);
      // SQL takes no virtual time, so a slow run advances the node's clock.
      let spentMs = 0;
      const advance = (read: () => number) => (): number => read.call(clock) + spentMs;
      const counts: number[] = [];
      await replacing(clock, "monotonicMs", advance, async () => {
        for (const runMs of [0, 5, 5, 0, 0]) {
          scene.onRun = () => void (spentMs += runMs);
          counts.push(await earlyRunsOf(scene, () => db.query(COUNT)));
        }
      });
      deepEqual(counts, [0, 1, 0, 0, 1]);
    }));

  it("is not run early if its statement is very long, or many others have followed it", () =>
    withScene(async (scene) => {
      const { db } = scene.follower;
      const long = `SELECT '${"x".repeat(5_000)}'`;
      await warmUp(scene, db, long);
      equal(await earlyRunsOf(scene, () => db.query(long)), 0);
      await Promise.all(Array.from({ length: 300 }, (_, n) => db.query(`SELECT ${n}`)));
      await warmUp(scene, db);
      equal(await earlyRunsOf(scene, () => db.query("SELECT 299")), 1);
      equal(await earlyRunsOf(scene, () => db.query("SELECT 0")), 0);
    }));
});

describe("an early result is discarded", () => {
  it("if a write that was acknowledged before the read arrives after it", () =>
    withScene(async (scene) => {
      const { leader, follower, runs } = scene;
      await warmUp(scene, follower.db);
      await insert(leader.db, 1);
      deepEqual(await column(follower.db, COUNT), [2]);
      deepEqual(runs, [COUNT, COUNT]);
      equal(await earlyRunsOf(scene, () => follower.db.query(COUNT)), 0);
    }));

  it("if the member catches up from a copy of the file", () =>
    withScene(async (scene) => {
      const { sim, leader, follower, third, runs } = scene;
      await warmUp(scene, follower.db);
      sim.cut(follower.node, [leader.node, third.node]);
      await insert(leader.db, 60);
      const reading = column(follower.db, COUNT);
      sim.heal();
      deepEqual([await reading, runs], [[61], [COUNT, COUNT]]);
    }));

  it("on a deposed leader, which times out or sees its successor's write", () =>
    withScene(async (scene) => {
      const { sim, leader, follower, third, runs } = scene;
      await warmUp(scene, leader.db);
      sim.cut(leader.node, [follower.node, third.node]);
      await insert(third.db, 1);
      await rejects(leader.db.query(COUNT, [], { timeoutMs: 50 }), { code: "group-offline" });
      deepEqual(runs, [COUNT]);
      sim.heal();
      deepEqual(await column(leader.db, COUNT), [2]);
    }));

  it("if the confirmation took long, so that the statement sees the current time", () =>
    withScene(async (scene) => {
      const { sim, leader, follower } = scene;
      const now = "SELECT unixepoch('subsec') * 1000";
      await warmUp(scene, follower.db, now);
      const [before] = await column(follower.db, now);
      sim.link(follower.node, leader.node, { delayMs: 100 });
      const [after] = await column(follower.db, now);
      ok(Number(after) - Number(before) >= 200, `${before}, then ${after}`);
    }));

  it("if other parameters need many steps, which the ordinary run may take", () =>
    withScene(async (scene) => {
      const { db } = scene.follower;
      await warmUp(scene, db, COUNT_TO, [1]);
      deepEqual((await db.query(COUNT_TO, [50_000])).rows, [{ n: 50_000 }]);
      equal(scene.runs.length, 2);
      await rejects(db.query(COUNT_TO, [50_000], { maxSteps: 200_000 }), /after 200000 steps/);
      await warmUp(scene, db, COUNT_TO, [1]);
      await rejects(db.query(COUNT_TO, [1_000], { maxSteps: 2_000 }), /after 2000 steps/);
    }));

  it("if the thread failed in it", () =>
    withScene(async (scene) => {
      await warmUp(scene, scene.follower.db);
      scene.onRun = () => {
        if (scene.runs.length === 1) throw new HostFailure("out of memory");
      };
      deepEqual([await column(scene.follower.db, COUNT), scene.runs.length], [[1], 2]);
    }));

  it("if the call is aborted, or the node closes", () =>
    withScene(async (scene) => {
      const { sim, follower, runs } = scene;
      await warmUp(scene, follower.db);
      const controller = new AbortController();
      void sim.sleep(DELAY_MS).then(() => controller.abort(new Error("gave up")));
      await rejects(follower.db.query(COUNT, [], { signal: controller.signal }), /gave up/);
      deepEqual(runs, [COUNT]);
      await warmUp(scene, follower.db);
      const closing = sim.sleep(DELAY_MS).then(() => follower.node.network.close({ timeoutMs: 1 }));
      await Promise.all([rejects(follower.db.query(COUNT), { code: "closed" }), closing.catch(() => {})]);
      deepEqual(runs, [COUNT]);
    }));
});

it("an early read does not see the rows of an open transaction, which still commits", () =>
  withScene(async (scene) => {
    const { db } = scene.follower;
    await warmUp(scene, db);
    await using connection = db.connect();
    await connection.exec("BEGIN; INSERT INTO t (n) VALUES (1)");
    // The holder of the lock keeps the thread across shorter pauses.
    await scene.sim.sleep(100);
    equal(await earlyRunsOf(scene, async () => deepEqual(await column(db, COUNT), [1])), 1);
    await connection.query("COMMIT");
    deepEqual(await column(db, COUNT), [2]);
  }));
