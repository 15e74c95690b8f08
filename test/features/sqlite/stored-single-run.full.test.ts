// An ORM's transactions in a database that 0.12.0 has stored, before and after it switches to version 4. It needs the git history.
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Database } from "../../../src/sqlite/index.ts";
import { CURRENT, releaseOf } from "../../compat/builds/builds.ts";
import { Nodes } from "../../support/groups/nodes.ts";
import { SEEDS } from "../../support/seeds.ts";
import { concurrently, migrations } from "./group-commit-kit.ts";
import { AUDIT, incrementAll, totalsOf } from "./single-run-kit.ts";
import { clusterOf } from "./stored-kit.ts";

const atVersion3 = await releaseOf("0.12.0");

async function switchUnderLoad(nodes: Nodes): Promise<void> {
  const cluster = clusterOf(nodes);
  await cluster.open(atVersion3, { migrations });
  const [cyd, ...others] = await cluster.open(CURRENT, { migrations }, ["cyd", "ada", "bob"]);
  const dbs: Database[] = others;
  const versionOf = () => nodes.network("ada").status().groups[0]?.version;
  const auditAll = (dbs: Database[], audits: number) =>
    incrementAll(dbs, 9, ({ root }) => concurrently(audits, () => root(AUDIT)));

  const meddling = concurrently(9, () => cyd.query("UPDATE counter SET n = n + 100"));
  deepEqual([await auditAll(dbs, 3), versionOf()], [9, 3]);
  await meddling;
  for (const db of [cyd, ...dbs]) deepEqual(await totalsOf(db), { counter: 909, audits: 27 });

  // Without a spare slot, the write still passes, but the transaction loses the lock.
  equal(await incrementAll(dbs, 1, ({ root }) => concurrently(6, () => root(AUDIT))), 1);

  dbs.push(cyd);
  const startMs = nodes.nowMs();
  deepEqual([await incrementAll(dbs, 100, ({ root }) => root(AUDIT)), versionOf()], [100, 3]);
  ok(nodes.nowMs() - startMs < 2_000);

  await nodes.sleep(11 * 60_000);
  deepEqual([await auditAll(dbs, 6), versionOf()], [9, 4]);
  for (const db of dbs) deepEqual(await totalsOf(db), { counter: 1_019, audits: 187 });
  await nodes.closeAll();
}

for (const seed of SEEDS)
  test(`callbacks that write on the root run once at version 3, and at version 4 (seed ${seed})`, () => {
    const nodes = new Nodes(seed, { eventsMax: 3_000_000, virtualMsMax: 3_600_000 });
    return nodes.world.run(() => switchUnderLoad(nodes));
  });
