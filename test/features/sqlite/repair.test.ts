// What members do about files that are missing, damaged, or on a failing disk.
import { deepEqual, doesNotMatch, doesNotReject, equal, match, ok, rejects } from "node:assert/strict";
import { it } from "node:test";
import type { SimNode } from "../../../src/sim/index.ts";
import type { Database } from "../../../src/sqlite/index.ts";
import { SimDisk } from "../../../src/storage/index.ts";
import { expectProblem, expectResolved } from "../../support/groups/problem-kit.ts";
import { type Cluster, withDatabase } from "./kit.ts";
import {
  byRole,
  COMPACTING,
  diskOf,
  filesOf,
  insert,
  problemOf,
  readWholeFile,
  replacing,
  rowCount,
  simulationOf,
} from "./member-kit.ts";

async function restartWithoutFiles(cluster: Cluster, nodes: readonly SimNode[]): Promise<Database[]> {
  for (const node of nodes) {
    node.crash();
    const files = filesOf(cluster, node);
    for (const name of files.list()) files.remove(name);
  }
  for (const node of nodes) await node.restart();
  return nodes.map((node) => cluster.open(node));
}

/** Changes the last page on disk. */
async function damage(cluster: Cluster, { node, db }: { node: SimNode; db: Database }): Promise<void> {
  await readWholeFile(db);
  const file = filesOf(cluster, node).open("data.sqlite");
  file.write(Uint8Array.of(1, 2, 3), file.size() - 1_000);
}

it("a leader with a damaged page is repaired from a follower", () =>
  withDatabase(COMPACTING, async (cluster) => {
    const { 0: leader, 1: follower } = byRole(cluster);
    await insert(leader.db, 5);
    await damage(cluster, leader);
    const logged: string[] = [];
    simulationOf(cluster).onLog = (_, text) => logged.push(text);
    await rejects(readWholeFile(leader.db));
    await cluster.sim.sleep(3_000);
    match(logged.join("\n"), /^this node cannot serve database `shop`, because .*checksum/m);
    match(logged.join("\n"), /^resolved: this node cannot serve database/m);
    doesNotMatch(logged.join("\n"), /disk space|cannot write/);
    await insert(follower.db, 1);
    equal(await rowCount(leader.db), 6);
    await readWholeFile(leader.db);
  }));

it("sources that find damage while they serve a new member are repaired too", () =>
  withDatabase(COMPACTING, async (cluster) => {
    const { 0: leader, 1: first, 2: second } = byRole(cluster);
    await insert(leader.db, 40);
    for (const follower of [first, second]) await damage(cluster, follower);
    const db = cluster.open(await cluster.sim.node("dan"));
    await db.when.online();
    await cluster.sim.sleep(15_000);
    for (const one of [db, first.db, second.db]) {
      equal(await rowCount(one), 40);
      await readWholeFile(one);
    }
  }));

it("two members without their files, the leader included, copy that of the third", () =>
  withDatabase(COMPACTING, async (cluster) => {
    const { 0: leader, 1: follower, 2: third } = byRole(cluster);
    await insert(leader.db, 40);
    cluster.sim.cut(third.node, [leader.node, follower.node]);
    const dbs = await restartWithoutFiles(cluster, [leader.node, follower.node]);
    await expectProblem(
      cluster,
      leader.node,
      "file-damaged",
      /cannot serve database `shop`.*copies the file from another member/,
    );
    await cluster.sim.sleep(3_000);
    cluster.sim.heal();
    await expectResolved(cluster, leader.node, "file-damaged");
    for (const db of dbs) {
      await db.when.online();
      equal(await rowCount(db), 40);
    }
  }));

for (const members of [1, 3]) {
  it(`if all ${members} of ${members} files are lost, each member reports it, serves nothing, and stays quiet`, () =>
    withDatabase({ ...COMPACTING, members }, async (cluster) => {
      const { sim, nodes } = cluster;
      await insert(cluster.dbs[0], 40);
      const dbs = await restartWithoutFiles(cluster, nodes);
      await sim.sleep(15_000);
      const logged: string[] = [];
      simulationOf(cluster).onLog = (_, text) => logged.push(text);
      await sim.sleep(40_000);
      deepEqual(logged, []);
      for (const node of nodes) match(problemOf(node, "file-damaged"), /if none has a sound file, restore a backup/);
      for (const db of dbs) ok(db.group.state !== "online");
      await rejects((dbs[0] as Database).query("SELECT * FROM t", [], { timeoutMs: 500 }));
      await rejects(
        (dbs[0] as Database).group.recover({ acceptDataLoss: true, force: true }),
        /database file is damaged/,
      );
    }));
}

type Fault = "full" | "no-copy" | "stuck";

/** Runs a scenario in which only the database's files are on a disk that is full or does not respond. The log is fine. */
function withFailingFiles(scenario: (cluster: Cluster, faults: Map<string, Fault>) => Promise<void>): Promise<void> {
  const faults = new Map<string, Fault>();
  const failing = (original: SimDisk["filesOf"]): SimDisk["filesOf"] =>
    function (this: SimDisk, groupId, env) {
      const files = original.call(this, groupId, env);
      const held: (() => void)[] = [];
      const release = (): void => {
        if (faults.get(this.name) === "stuck") env.after(100, release);
        else for (const run of held.splice(0)) files.whenIdle(run);
      };
      return {
        ...files,
        whenIdle: (run) => void (held.push(run) === 1 && release()),
        open: (name) => {
          const file = files.open(name);
          const write: typeof file.write = (bytes, at) => {
            if (faults.get(this.name) === (name.startsWith("incoming") ? "no-copy" : "full"))
              throw Object.assign(new Error("ENOSPC: no space left"), { code: "ENOSPC" });
            file.write(bytes, at);
          };
          return { ...file, write };
        },
      };
    };
  return replacing(SimDisk.prototype, "filesOf", failing, () =>
    withDatabase(COMPACTING, (cluster) => scenario(cluster, faults)),
  );
}

it("a leader whose file cannot grow steps down, answers only weak reads, and recovers without a restart", () =>
  withFailingFiles(async (cluster, faults) => {
    const { 0: leader, 1: follower } = byRole(cluster);
    faults.set(leader.node.name, "full");
    await insert(follower.db, 3);
    await cluster.sim.until(() => !leader.db.group.isLeader, { withinMs: 5_000 });
    match(problemOf(leader.node, "storage-full"), /ENOSPC/);
    const full = { code: "storage-full", message: /ENOSPC/ };
    await rejects(leader.db.query("SELECT * FROM t", [], { timeoutMs: 500 }), full);
    await rejects(
      leader.db.transaction((tx) => rowCount(tx), { timeoutMs: 500 }),
      full,
    );
    await rejects(leader.db.backup({ consistency: "weak" })[Symbol.asyncIterator]().next(), full);
    deepEqual((await leader.db.query("SELECT * FROM t", [], { consistency: "weak" })).rows, []);
    await insert(follower.db, 40);
    faults.clear();
    equal(await rowCount(leader.db), 43);
    equal(problemOf(leader.node, "storage-full"), "");
  }));

it("a leader whose file does not respond steps down, and accepts no entries beyond 32 MiB", () =>
  withFailingFiles(async (cluster, faults) => {
    const { 0: leader, 1: follower } = byRole(cluster);
    faults.set(leader.node.name, "stuck");
    // A leader whose log is behind that of its followers has another reason to step down.
    diskOf(cluster, leader.node).setSyncDelay({ fromUs: 1, toUs: 1 });
    const megabyte = new Uint8Array(1_000_000);
    for (let n = 0; n < 37; n++)
      await doesNotReject(follower.db.query("INSERT INTO t (n) VALUES (length(?))", [megabyte]));
    ok(!leader.db.group.isLeader);
    ok(leader.db.group.position < follower.db.group.position - 1);
    faults.clear();
    equal(await rowCount(leader.db), 37);
  }));

it("a follower whose file does not respond takes no writer lock, so the others keep writing", () =>
  withFailingFiles(async (cluster, faults) => {
    const { 0: leader, 1: follower } = byRole(cluster);
    faults.set(follower.node.name, "stuck");
    await insert(leader.db, 1);
    await cluster.sim.sleep(100);
    const stuck = follower.db.connect().exec("BEGIN; INSERT INTO t (n) VALUES (0); COMMIT");
    await cluster.sim.sleep(500);
    await doesNotReject(leader.db.query("INSERT INTO t (n) VALUES (1)", [], { timeoutMs: 1_000 }));
    faults.clear();
    await stuck.catch(() => {});
  }));

it("a new member without disk space for the copy reports that, and copies the file once there is space", () =>
  withFailingFiles(async ({ sim, dbs, open }, faults) => {
    await insert(dbs[0], 40);
    const node = await sim.node("dan");
    const db = open(node);
    faults.set(node.name, "no-copy");
    await sim.until(() => /cannot store a copy.*ENOSPC/.test(problemOf(node, "storage-full")), { withinMs: 5_000 });
    faults.clear();
    await db.when.online();
    equal(await rowCount(db), 40);
  }));
