import { deepEqual } from "node:assert/strict";
import { defineDatabase, openDatabase } from "../../../src/sqlite/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { recording } from "../recordings.ts";
import { restart, withoutFiles } from "../stored-nodes.ts";
import type { RecordedNode } from "./record.ts";
import { joinShipping, ORDERS, openOrders, ordersOf } from "./shop.ts";

const { log, snapshot } = recording<Record<"log" | "snapshot", RecordedNode>>("0.6.0", "stores");
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];

for (const [name, recorded] of Object.entries({
  "its file and its log": log,
  "its file and its snapshot": snapshot,
  "only its log": withoutFiles(log, "data.sqlite"),
})) {
  scenario(
    `a locked database of 0.6.0 is restored from ${name}, and each undelivered message becomes one job`,
    async (nodes) => {
      await nodes.sleep(recorded.endedMs);
      const network = await restart(nodes, recorded);
      const db = openOrders(network);
      deepEqual(await ordersOf(db), recorded.orders);
      deepEqual(await joinShipping(nodes, network, db).ship(), [
        { id: "coffee", value: { item: "coffee", count: 2n } },
        { id: "milk", value: { item: "milk" } },
      ]);
      deepEqual((await db.query("SELECT * FROM mosaik_outbox")).rows, []);
      deepEqual((await db.query("PRAGMA integrity_check")).rows, [{ integrity_check: "ok" }]);
    },
    SEEDS,
  );
}

/** The text that the changelog gives to applications that listed `OUTBOX_MIGRATION`. */
const OUTBOX_SCRIPT = `CREATE TABLE IF NOT EXISTS mosaik_outbox (
  id INTEGER PRIMARY KEY AUTOINCREMENT,
  queue TEXT NOT NULL,
  value TEXT NOT NULL,
  options TEXT NOT NULL DEFAULT '{}',
  key TEXT NOT NULL DEFAULT (lower(hex(randomblob(16)))),
  origin TEXT
);
CREATE INDEX IF NOT EXISTS mosaik_outbox_by_queue ON mosaik_outbox (queue, id)`;

for (const [name, applied] of Object.entries({ has: [ORDERS, OUTBOX_SCRIPT], lacks: [ORDERS] })) {
  scenario(
    `a database that applied the outbox's script takes a new migration from a list that ${name} it`,
    async (nodes) => {
      await nodes.sleep(log.endedMs);
      const network = await restart(nodes, log);
      const migrations = [...applied, "CREATE TABLE notes (body TEXT)"];
      const db = openDatabase(network, defineDatabase("orders", { migrations }), { expect: 1 });
      deepEqual(await ordersOf(db), log.orders);
      deepEqual((await db.query("SELECT * FROM notes")).rows, []);
      deepEqual((await db.query("SELECT max(number) AS last FROM _mosaik_migrations")).rows, [{ last: 3 }]);
      const shipped = await joinShipping(nodes, network, db).ship();
      deepEqual(
        shipped.map(({ id }) => id),
        ["coffee", "milk"],
      );
    },
    SEEDS,
  );
}

scenario(
  "a backup of 0.6.0 is restored on a new node, with its waiting message",
  async (nodes) => {
    const network = await nodes.start("eve");
    const db = openOrders(network, { from: [log.backup] });
    deepEqual(await ordersOf(db), log.orders.slice(0, 1));
    deepEqual(await joinShipping(nodes, network, db).ship(), [{ id: "tea", value: { item: "tea", count: 2n } }]);
  },
  SEEDS,
);
