// An ORM's transactions before a database has switched to version 4, next to members of 0.12.0. It needs the git history.
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Database } from "../../../src/sqlite/index.ts";
import { openDatabase, releaseOf } from "../../compat/builds/builds.ts";
import { Nodes } from "../../support/groups/nodes.ts";
import { SEEDS } from "../../support/seeds.ts";
import { concurrently, migrations } from "./group-commit-kit.ts";
import { AUDIT, incrementAll, totalsOf } from "./single-run-kit.ts";
import { clusterOf } from "./stored-kit.ts";

const PREVIOUS = await releaseOf("0.12.0");

async function upgradeUnderLoad(nodes: Nodes): Promise<void> {
  const cluster = clusterOf(nodes);
  const [, , old] = await cluster.open(PREVIOUS, { migrations });
  const upgrade = async (name: string): Promise<Database> => {
    const db = openDatabase(await cluster.start(name), "shop", { expect: 3, migrations });
    await db.when.online();
    return db;
  };
  const versionOf = () => nodes.network("ada").status().groups[0]?.version;
  const auditAll = (dbs: Database[], audits: number) =>
    incrementAll(dbs, 9, ({ root }) => concurrently(audits, () => root(AUDIT)));

  const dbs = [await upgrade("ada"), await upgrade("bob")];
  const meddling = concurrently(9, () => old.query("UPDATE counter SET n = n + 100"));
  deepEqual([await auditAll(dbs, 3), versionOf()], [9, 3]);
  await meddling;
  for (const db of [old, ...dbs]) deepEqual(await totalsOf(db), { counter: 909, audits: 27 });

  // Without a spare slot, the write still passes, but the transaction loses the lock.
  equal(await incrementAll(dbs, 1, ({ root }) => concurrently(6, () => root(AUDIT))), 1);

  dbs.push(await upgrade("cyd"));
  const startMs = nodes.nowMs();
  deepEqual([await incrementAll(dbs, 100, ({ root }) => root(AUDIT)), versionOf()], [100, 3]);
  ok(nodes.nowMs() - startMs < 2_000);

  await nodes.sleep(11 * 60_000);
  deepEqual([await auditAll(dbs, 6), versionOf()], [9, 4]);
  for (const db of dbs) deepEqual(await totalsOf(db), { counter: 1_019, audits: 187 });
  await nodes.closeAll();
}

for (const seed of SEEDS)
  test(`callbacks that write on the root run once during an upgrade from 0.12.0, and after it (seed ${seed})`, () => {
    const nodes = new Nodes(seed, { eventsMax: 3_000_000, virtualMsMax: 3_600_000 });
    return nodes.world.run(() => upgradeUnderLoad(nodes));
  });
