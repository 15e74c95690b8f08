/** A database whose members may run different builds, and a holder of its writer lock. */
import { deepEqual } from "node:assert/strict";
import type { Database } from "../../../src/sqlite/index.ts";
import { type Build, openDatabase } from "../../compat/builds/builds.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { column } from "./kit.ts";

export const migrations = ["CREATE TABLE log (tag)"];

interface Member {
  readonly name: string;
  readonly db: Database;
}

/** The first one leads. */
export async function openMembers(
  nodes: Nodes,
  builds: readonly [Build, Build, Build],
): Promise<[Member, Member, Member]> {
  const members: Member[] = [];
  for (const [at, { createNode }] of builds.entries()) {
    const name = `node${at}`;
    const network = await nodes.start(name, { create: createNode });
    members.push({ name, db: openDatabase(network, "shop", { expect: 3, migrations }) });
  }
  await Promise.all(members.map(({ db }) => db.when.online()));
  const { group } = (members[0] as Member).db;
  if (!group.isLeader) await group.transferLeadership(nodes.network("node0").peerId);
  return members as [Member, Member, Member];
}

/** Takes the lock, and queues more transactions and a plain write behind it. */
export async function holdAndQueue(nodes: Nodes, db: Database): Promise<void> {
  await db.connect().exec("BEGIN; INSERT INTO log VALUES ('lost')");
  const insert = "INSERT INTO log VALUES ('queued')";
  for (const call of [db.query(insert), db.connect().query("BEGIN"), db.connect().query("BEGIN")]) call.catch(() => {});
  await nodes.sleep(100);
}

/** How long a transaction of `db` takes that starts with the fault. */
export async function waitAfter(nodes: Nodes, db: Database, fault: () => void): Promise<number> {
  const startMs = nodes.nowMs();
  fault();
  await db.connect().exec("BEGIN; INSERT INTO log VALUES ('kept'); COMMIT");
  const waitedMs = nodes.nowMs() - startMs;
  deepEqual(await column(db, "SELECT tag FROM log"), ["kept"]);
  return waitedMs;
}
