import { deepEqual } from "node:assert/strict";
import { scenario } from "../../support/groups/nodes.ts";
import { recording } from "../recordings.ts";
import { restart, withoutFiles } from "../stored-nodes.ts";
import type { RecordedNode } from "./record.ts";
import { joinShipping, openOrders, ordersOf } from "./shop.ts";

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
