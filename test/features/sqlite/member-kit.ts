/** Reaches the disks and the `StateFile` of the members of a simulated cluster. */
import { ok } from "node:assert/strict";
import type { SimNode } from "../../../src/sim/index.ts";
import type { Director } from "../../../src/sim/simulate.ts";
import type { Simulation } from "../../../src/sim/simulation.ts";
import type { Database, Queryable } from "../../../src/sqlite/index.ts";
import { DatabaseFile } from "../../../src/sqlite/member/database-file.ts";
import type { SimDisk, SimulatedFiles } from "../../../src/storage/index.ts";
import { type Cluster, type ClusterOptions, column } from "./kit.ts";

/** A table, and a snapshot every 16 entries, so that a few writes compact the log. */
export const COMPACTING: ClusterOptions = {
  migrations: ["CREATE TABLE t (n, padding)"],
  tuning: { snapshotEveryEntries: 16 },
};

export async function insert(db: Queryable, count: number): Promise<void> {
  for (let n = 0; n < count; n++) await db.query("INSERT INTO t (n) VALUES (?)", [n]);
}

export async function rowCount(db: Queryable): Promise<unknown> {
  return (await column(db, "SELECT count(*) FROM t"))[0];
}

export function simulationOf({ sim }: Cluster): Simulation {
  return (sim as Director).simulation;
}

export function diskOf(cluster: Cluster, { name }: SimNode): SimDisk {
  return simulationOf(cluster).node(name).disk as SimDisk;
}

export function filesOf(cluster: Cluster, node: SimNode): SimulatedFiles {
  return diskOf(cluster, node).filesOf(cluster.dbs[0].group.id, simulationOf(cluster).world.env("sim"));
}

/** The leader's node and database first, then those of the followers. */
export function byRole({ nodes, dbs }: Cluster): Record<0 | 1 | 2, { node: SimNode; db: Database }> {
  const members = nodes.map((node, at) => ({ node, db: dbs[at] as Database }));
  members.sort((a, b) => Number(b.db.group.isLeader) - Number(a.db.group.isLeader));
  ok(members[0]?.db.group.isLeader);
  return members as never;
}

/** The message of this node's problem with this code, or an empty text. */
export function problemOf({ network }: SimNode, code: string): string {
  const problems = network.status().problems.filter((problem) => problem.code === code);
  return problems.map(({ message }) => message).join("\n");
}

/** Reads the whole file, which finds any damaged page, and makes all commands durable. */
export async function readWholeFile(db: Database): Promise<void> {
  for await (const _ of db.backup());
}

/** Replaces a method of all instances while `run` runs. */
export async function replacing<T, K extends keyof T>(
  prototype: T,
  name: K,
  replace: (original: T[K]) => T[K],
  run: () => Promise<void>,
): Promise<void> {
  const original = prototype[name];
  prototype[name] = replace(original);
  try {
    await run();
  } finally {
    prototype[name] = original;
  }
}

/** Calls `beforeRead` for each read of a frozen file, with the number of its freeze. @returns the number of freezes */
export async function watchingFreezes(
  beforeRead: (freeze: number, read: number) => Promise<void>,
  run: () => Promise<void>,
): Promise<number> {
  let freezes = 0;
  const watch = (freeze: DatabaseFile["freeze"]): DatabaseFile["freeze"] =>
    async function (this: DatabaseFile, ...args) {
      const number = ++freezes;
      const frozen = await freeze.apply(this, args);
      let reads = 0;
      return { ...frozen, read: (from, length) => beforeRead(number, ++reads).then(() => frozen.read(from, length)) };
    };
  await replacing(DatabaseFile.prototype, "freeze", watch, run);
  return freezes;
}

export async function recover(cluster: Cluster, db: Database): Promise<void> {
  simulationOf(cluster).invariants.allowRivals();
  await db.group.recover({ acceptDataLoss: true, force: true });
  await db.when.online();
}
