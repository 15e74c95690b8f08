// Near the limit of a copy, the writes of all members wait for it.
import { deepEqual, doesNotReject, equal, match, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import { SnapshotSchedule } from "../../../src/groups/replica/snapshot-schedule.ts";
import { Freeze } from "../../../src/sqlite/file/freeze.ts";
import type { Database } from "../../../src/sqlite/index.ts";
import { DatabaseFile } from "../../../src/sqlite/member/database-file.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { FILLED, FragileFiles, nextRound, TestEngine } from "./engine-kit.ts";
import { type Cluster, column, withDatabase } from "./kit.ts";
import { byRole, COMPACTING, insert, replacing, rowCount, watchingFreezes } from "./member-kit.ts";

const PADDING = "INSERT INTO t (padding) VALUES (zeroblob(2500000))";
const HELD = { code: "overloaded", outcome: "not-applied", message: /until a backup or a member's copy has finished/ };

/** A database of three chunks, whose freeze ends after about 40 writes. */
const withSmallLimit = (scenario: (cluster: Cluster) => Promise<void>): Promise<void> =>
  replacing(
    Freeze.prototype,
    "allows",
    (allows) =>
      function (this: Freeze, weight, gauges) {
        return allows.call(this, 20_000 * weight, gauges);
      },
    () =>
      withDatabase(COMPACTING, async (cluster) => {
        await cluster.dbs[0].query(PADDING);
        await scenario(cluster);
      }),
  );

/** @returns whether the write was applied */
function tryWrite(db: Database): Promise<boolean> {
  return db.query("INSERT INTO t (n) VALUES (0)", [], { timeoutMs: 1_000 }).then(
    () => true,
    (cause) => rejects(Promise.reject(cause), HELD).then(() => false),
  );
}

/** Starts a backup, and writes until that is held back. */
async function hold(holder: Database, writer: Database) {
  const backup = holder.backup()[Symbol.asyncIterator]();
  await backup.next();
  let written = 0;
  while (await tryWrite(writer)) ok(++written < 60, "writes are held back");
  const finish = async (): Promise<void> => {
    while (!(await backup.next()).done);
  };
  return { finish, written };
}

for (const [role, at] of [
  ["the leader", 0],
  ["a follower", 1],
] as const)
  it(`a backup on ${role} holds back the writes of all members, which then continue in order`, () =>
    withSmallLimit(async (cluster) => {
      const { sim, nodes, dbs } = cluster;
      const { [at]: holder, 2: other } = byRole(cluster);
      const { finish, written } = await hold(holder.db, other.db);
      for (const db of dbs) deepEqual([await tryWrite(db), await rowCount(db)], [false, written + 1]);
      for (const node of nodes)
        await expectProblem(cluster, node, "database-behind", /writes to database `shop` wait or fail/);
      await rejects(
        other.db.transaction((tx) => insert(tx, 1), { timeoutMs: 1_000 }),
        HELD,
      );
      const controller = new AbortController();
      const write = (n: number, signal?: AbortSignal) =>
        other.db.query("INSERT INTO t (n) VALUES (?)", [n], { signal });
      const writes = [write(1), write(2, controller.signal).catch((cause) => cause), write(3), write(4)];
      await sim.sleep(2_000);
      controller.abort("cancelled");
      equal(await writes[1], "cancelled");
      await finish();
      await Promise.all(writes);
      deepEqual(await column(holder.db, "SELECT n FROM t WHERE n > 0 ORDER BY rowid"), [1, 3, 4]);
      equal(await rowCount(holder.db), written + 4);
      for (const node of nodes) await expectResolved(cluster, node, "database-behind");
    }));

it("an observer's writes wait for a backup, and the others' for its backup", () =>
  withSmallLimit(async (cluster) => {
    const observer = cluster.open(await cluster.sim.node("dan"), {
      leadership: "observer",
      expect: undefined,
    } as never);
    await observer.when.online();
    const { 0: leader, 1: follower } = byRole(cluster);
    await (await hold(follower.db, observer)).finish();
    await cluster.sim.sleep(30_000);
    const backup = observer.backup()[Symbol.asyncIterator]();
    await backup.next();
    for (let count = 0; await tryWrite(leader.db); await cluster.sim.sleep(100)) ok(++count < 60);
    while (!(await backup.next()).done);
  }));

it("writes continue if the reader stalls, and then its backup fails", () =>
  withSmallLimit(async (cluster) => {
    const { 0: leader, 1: holder } = byRole(cluster);
    const { finish } = await hold(holder.db, leader.db);
    await leader.db.query("INSERT INTO t (n) VALUES (0)", [], { timeoutMs: 32_000 });
    await insert(leader.db, 40);
    await rejects(finish(), /changed too much/);
  }));

it("writes continue if the member that holds them back dies", () =>
  withSmallLimit(async (cluster) => {
    const { 0: leader, 1: holder, 2: other } = byRole(cluster);
    await hold(holder.db, leader.db);
    holder.node.crash();
    await Promise.all([insert(leader.db, 1), insert(other.db, 1)]);
  }));

it("a new member's slow copy ends under steady writes, which continue right after it", () =>
  withSmallLimit(async ({ sim, dbs, open }) => {
    await insert(dbs[0], 40);
    const node = await sim.node("dan");
    const applied: boolean[] = [];
    const freezes = await watchingFreezes(
      () => sim.sleep(3_000),
      async () => {
        const db = open(node);
        while (db.group.state !== "online") {
          ok(applied.push(await tryWrite(dbs[1])) < 300, "the copy ends");
          await sim.sleep(50);
        }
        ok(await tryWrite(dbs[1]));
        equal(await rowCount(db), 42 + applied.filter(Boolean).length);
      },
    );
    deepEqual([freezes, applied.includes(false)], [1, true]);
  }));

it("a member that keeps starting its copy again does not hold writes back forever", () =>
  withSmallLimit(async ({ sim, dbs, open }) => {
    await insert(dbs[0], 40);
    const failing = (receive: DatabaseFile["receive"]): DatabaseFile["receive"] =>
      function (this: DatabaseFile, isRepair) {
        return { ...receive.call(this, isRepair), write: () => Promise.reject(new Error("ENOSPC")) };
      };
    await replacing(DatabaseFile.prototype, "receive", failing, async () => {
      open(await sim.node("dan"));
      for (let n = 0; n < 100; n++) {
        await doesNotReject(dbs[1].query("INSERT INTO t (n) VALUES (0)", [], { timeoutMs: 15_000 }));
        await sim.sleep(200);
      }
    });
  }));

it("writes wait while the leader keeps too much log for a member that installs its copy", () =>
  withDatabase(COMPACTING, async (cluster) => {
    const { sim, open } = cluster;
    const { 0: leader, 1: late } = byRole(cluster);
    late.node.crash();
    await insert(leader.db, 60);
    const slow = (receive: DatabaseFile["receive"]): DatabaseFile["receive"] =>
      function (this: DatabaseFile, isRepair) {
        const incoming = receive.call(this, isRepair);
        return { ...incoming, install: () => sim.sleep(25_000).then(incoming.install) };
      };
    const original = Object.getOwnPropertyDescriptor(SnapshotSchedule.prototype, "pinnedBytesMax") as object;
    Object.defineProperty(SnapshotSchedule.prototype, "pinnedBytesMax", { get: () => 30_000 });
    try {
      await replacing(DatabaseFile.prototype, "receive", slow, async () => {
        await late.node.restart();
        const db = open(late.node);
        // The source's freeze is over by then.
        await sim.sleep(13_000);
        for (let count = 0; await tryWrite(leader.db); await sim.sleep(50)) ok(++count < 150, "writes are held back");
        // A second copy would take longer.
        await doesNotReject(sim.until(() => db.group.state === "online", { withinMs: 15_000 }));
        await insert(leader.db, 1);
      });
    } finally {
      Object.defineProperty(SnapshotSchedule.prototype, "pinnedBytesMax", original);
    }
  }));

it("on a small volume, a freeze nears its limit and ends before the disk is full", () => {
  const files = new FragileFiles();
  const freeBytes = () => 1_000_000 - files.list().reduce((sum, name) => sum + files.bytesOf(name).length, 0);
  const engine = new TestEngine(Object.assign(files, { freeBytes })).expect().push(...FILLED);
  engine.call("freeze", 1, false);
  const shares: number[] = [];
  for (let position = 3; position < 60; position++) {
    const progress = engine.push(nextRound(position)).replies.findLast((reply) => reply.type === "progress");
    ok(freeBytes() > 100_000);
    if (progress?.freeze === undefined) break;
    shares.push(progress.freeze.share);
  }
  ok(shares.filter((share) => share > 0.75).length > 1);
  match(JSON.stringify(engine.start("readFrozen", 1, 0, 1)()), /changed too much/);
});
