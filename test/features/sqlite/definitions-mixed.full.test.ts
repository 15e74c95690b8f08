// Rolling deploys between 0.6.0, which opens a database by name, and this version with a definition.
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { defineQueue } from "../../../src/index.ts";
import type { Sim, SimNode } from "../../../src/sim/index.ts";
import type { Director } from "../../../src/sim/simulate.ts";
import {
  type Database,
  defineDatabase,
  OUTBOX_MIGRATION,
  openDatabase,
  openOutbox,
} from "../../../src/sqlite/index.ts";
import { CURRENT, openDatabase as openByName, releaseOf } from "../../compat/builds/builds.ts";
import { simulate } from "../../support/simulate.ts";
import { column } from "./kit.ts";

const release = await releaseOf("0.6.0");
const FIRST = "CREATE TABLE orders (item TEXT)";
const Shop = defineDatabase("shop", { migrations: [FIRST, "ALTER TABLE orders ADD note TEXT"] });
const Shipments = defineQueue<string>("shipments");
const OLD_MESSAGE = `INSERT INTO mosaik_outbox (queue, value) VALUES ('jobs/shipments', '"old"')`;

/** Starts three nodes with 0.6.0 and these migrations. `switchBuild` upgrades one of them, or rolls it back. */
async function oldCluster(sim: Sim, migrations: readonly string[]) {
  const upgraded = new Set<string>();
  (sim as Director).simulation.creatorOf = ({ name }) => (upgraded.has(name) ? CURRENT : release).createNode;
  const open = ({ name, network }: SimNode): Database =>
    upgraded.has(name)
      ? openDatabase(network, Shop, { expect: 3 })
      : openByName(network, "shop", { expect: 3, migrations });
  const nodes = [await sim.node("ada"), await sim.node("bob"), await sim.node("cyd")] as const;
  const dbs = nodes.map(open) as [Database, Database, Database];
  await Promise.all(dbs.map((db) => db.when.online()));
  const switchBuild = async (at: 0 | 1 | 2): Promise<void> => {
    const node = nodes[at];
    if (!upgraded.delete(node.name)) upgraded.add(node.name);
    node.crash();
    await node.restart();
    dbs[at] = open(node);
    await dbs[at].when.online();
  };
  return { nodes, dbs, switchBuild };
}

for (const [list, migrations] of [
  ["has", [FIRST, OUTBOX_MIGRATION]],
  ["lacks", [FIRST]],
] as const)
  test(`an outbox and a new migration deploy and roll back next to 0.6.0, whose list ${list} OUTBOX_MIGRATION`, () =>
    simulate(
      async (sim) => {
        const { nodes, dbs, switchBuild } = await oldCluster(sim, migrations);
        await switchBuild(0);
        const jobs = nodes[0].network.collections.join("jobs", { expect: 1 });
        const shipped: string[] = [];
        jobs.collection(Shipments).work(({ value }) => void shipped.push(value));
        const outbox = openOutbox(dbs[0], jobs, Shipments);
        await dbs[0].transaction(async (tx) => {
          await tx.query("INSERT INTO orders VALUES ('tea', 'a gift')");
          await outbox.add(tx, "new");
        });
        await dbs[1].query(OLD_MESSAGE);
        await sim.until(() => shipped.length >= 2, { withinMs: 60_000 });
        deepEqual(shipped, ["new", "old"]);

        // Finishes the deploy, rolls all nodes back, and starts the deploy again.
        for (const at of [1, 2, 0, 1, 2, 0] as const) {
          await switchBuild(at);
          for (const db of dbs) {
            deepEqual(await column(db, "SELECT note FROM orders"), ["a gift"]);
            deepEqual(await column(db, "SELECT seq FROM sqlite_sequence WHERE name = 'mosaik_outbox'"), [2]);
            deepEqual(await column(db, "SELECT count(*) FROM _mosaik_migrations"), [migrations.length + 1]);
          }
        }
      },
      { seeds: 1 },
    ));
