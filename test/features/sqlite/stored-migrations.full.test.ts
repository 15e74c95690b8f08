// A definition continues the migrations that a release has stored. It needs the git history.
import { deepEqual } from "node:assert/strict";
import { defineQueue, type Network } from "../../../src/index.ts";
import { type Database, defineDatabase, openDatabase, openOutbox } from "../../../src/sqlite/index.ts";
import { OUTBOX_MIGRATION } from "../../../src/sqlite/sql/outbox-table.ts";
import { type Build, CURRENT, openDatabase as openWith, releaseOf, releaseWith } from "../../compat/builds/builds.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { column, foreignCopyOf } from "./kit.ts";
import { clusterOf } from "./stored-kit.ts";

const [withoutDefinitions, withoutUpkeep] = [await releaseOf("0.6.0"), await releaseOf("0.7.0")];
/** The last release that opens a database by name. */
const byName = await releaseWith<Build & { openByName(network: Network, name: string, options: object): Database }>(
  "0.12.0",
  'export { openDatabase as openByName } from "./src/sqlite/index.ts";',
);
const [FIRST, SECOND] = ["CREATE TABLE orders (item TEXT)", "ALTER TABLE orders ADD note TEXT"];
const Shop = defineDatabase("shop", { migrations: [FIRST, SECOND] });
const Shipments = defineQueue<string>("shipments");
const NUMBERS = "SELECT number FROM _mosaik_migrations";

for (const hasOutbox of [true, false]) {
  const list = hasOutbox ? "has" : "lacks";
  const migrations = hasOutbox ? [FIRST, OUTBOX_MIGRATION] : [FIRST];
  const numbers = hasOutbox ? [1, 2, 3] : [1, 2];

  scenario(`a database of 0.6.0 whose list ${list} OUTBOX_MIGRATION gets a migration and an outbox`, async (nodes) => {
    const cluster = clusterOf(nodes);
    const [old] = await cluster.open(withoutDefinitions, { migrations });
    await old.query("INSERT INTO orders VALUES ('milk')");
    if (hasOutbox) await old.query(`INSERT INTO mosaik_outbox (queue, value) VALUES ('jobs/shipments', '"old"')`);

    const [db] = await cluster.open(CURRENT, { migrations: [FIRST, SECOND] });
    const jobs = nodes.network("ada").collections.join("jobs", { expect: 1 });
    const shipped: string[] = [];
    jobs.collection(Shipments).work(({ value }) => void shipped.push(value));
    const outbox = openOutbox(db, jobs, Shipments);
    await db.transaction(async (tx) => {
      await tx.query("INSERT INTO orders VALUES ('tea', 'a gift')");
      await outbox.add(tx, "new");
    });
    await nodes.sleep(10_000);
    deepEqual(shipped, hasOutbox ? ["old", "new"] : ["new"]);

    for (const one of await cluster.open(CURRENT, { migrations: [FIRST, SECOND] })) {
      deepEqual(await column(one, "SELECT note FROM orders"), [null, "a gift"]);
      deepEqual(await column(one, "SELECT seq FROM sqlite_sequence WHERE name = 'mosaik_outbox'"), [shipped.length]);
      deepEqual(await column(one, NUMBERS), numbers);
    }
  });

  scenario(`a definition replaces a name of 0.12.0 whose list ${list} OUTBOX_MIGRATION`, async (nodes) => {
    const cluster = clusterOf(nodes);
    const old = byName.openByName(await cluster.start("ada", byName), "shop", { expect: 1, migrations });
    await old.query("INSERT INTO orders VALUES ('milk')");
    const db = openDatabase(await cluster.start("ada"), Shop, { expect: 1 });
    deepEqual((await db.query("SELECT * FROM orders")).rows, [{ item: "milk", note: null }]);
    deepEqual(await column(db, NUMBERS), numbers);
  });
}

const WITH_UPKEEP = [FIRST, "VACUUM; INSERT INTO orders VALUES ('tea'); PRAGMA incremental_vacuum; ANALYZE"];

scenario("a baseline of 0.7.0 matches a script with upkeep statements", async (nodes) => {
  const source = openWith(await nodes.start("eve"), "source", { expect: 1, migrations: WITH_UPKEEP });
  await source.when.online();
  const cluster = clusterOf(nodes);
  const options = { expect: 1, migrations: WITH_UPKEEP, baseline: 2 };
  await cluster.open(withoutUpkeep, { ...options, from: await foreignCopyOf(source) }, ["ada"]);
  const [db] = await cluster.open(CURRENT, { ...options, migrations: [...WITH_UPKEEP, SECOND] }, ["ada"]);
  deepEqual((await db.query("SELECT * FROM orders")).rows, [{ item: "tea", note: null }]);
});
