import { deepEqual, equal, notDeepEqual, rejects } from "node:assert/strict";
import type { CollectionGroup } from "../../../src/index.ts";
import type { Database } from "../../../src/sqlite/index.ts";
import { serve } from "../../features/gateway/kit.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { recording } from "../recordings.ts";
import { restart } from "../stored-nodes.ts";
import type { RecordedNode } from "./record.ts";
import { collectionsOf, MIGRATIONS, openStock, PAGE, REQUEST, stockOf } from "./shop.ts";

const STORES = recording<Record<"log" | "snapshot", RecordedNode>>("0.5.0", "stores");
/** Not the seed of the recorder, because the restarted process would then draw the same session key as the recorded one. */
const SEEDS = [2];
const SALES = [
  [1.5, 1],
  [7n, 1],
  ["2025/1", 1],
  ["2025/3", 2],
];
/** A deploy that comes with the upgrade. */
const migrations = [...MIGRATIONS, "ALTER TABLE items ADD COLUMN price"];

async function assertShop(shop: CollectionGroup, { cursors }: RecordedNode): Promise<void> {
  await shop.sync();
  const { sales, scores, orders } = collectionsOf(shop);
  deepEqual(sales.scan().entries, SALES);
  for (const [at, cursor] of cursors.entries()) deepEqual(sales.scan({ cursor }).entries, SALES.slice(at + 1));
  deepEqual([scores.rankOf("bob"), scores.rankOf("ada"), orders.get("count")], [0, 1, 1]);
}

/** Checks the rows, and that the index, the trigger and the record of migrations still work. */
async function assertStock(db: Database, { stock }: RecordedNode): Promise<void> {
  deepEqual(
    await stockOf(db),
    stock.map((row) => ({ ...(row as object), price: null })),
  );
  await rejects(db.query("INSERT INTO items (name) VALUES ('coffee')"), { message: /UNIQUE/ });
  await db.query("INSERT INTO items (name, price) VALUES ('green tea', 3)");
  equal((await stockOf(db)).length, stock.length + 1);
  deepEqual((await db.query("PRAGMA integrity_check")).rows, [{ integrity_check: "ok" }]);
}

for (const [name, recorded] of Object.entries(STORES)) {
  scenario(
    `collections 4 of 0.5.0 are restored from their ${name}, with the hashes of calls and the uses of cached entries`,
    async (nodes) => {
      await nodes.sleep(recorded.endedMs);
      const shop = (await restart(nodes, recorded)).collections.join("shop", { expect: 1 });
      await shop.when.online();
      const { numbered } = serve(shop);
      deepEqual(await numbered(1, ...REQUEST), recorded.answers, "a repeated request is not applied");
      notDeepEqual(await numbered(1, ["orders", "increment", "other"]), recorded.answers, "a different one is no copy");
      await assertShop(shop, recorded);
      const { pages } = collectionsOf(shop);
      await pages.set("new", PAGE);
      deepEqual([pages.has("read"), pages.has("unread")], [true, false]);
    },
    SEEDS,
  );

  scenario(
    `a database of 0.5.0 is restored from its file, its journal and its ${name}`,
    async (nodes) => {
      await nodes.sleep(recorded.endedMs);
      await assertStock(openStock(await restart(nodes, recorded), { migrations }), recorded);
    },
    SEEDS,
  );
}

scenario(
  "the log of a database of 0.5.0 rebuilds its file",
  async (nodes) => {
    const { log } = STORES;
    const files = Object.entries(log.files).filter(([path]) => !path.includes("data.sqlite"));
    const network = await restart(nodes, { ...log, files: Object.fromEntries(files) });
    await assertStock(openStock(network, { migrations }), log);
  },
  SEEDS,
);

scenario(
  "backups of 0.5.0 are restored on a new node",
  async (nodes) => {
    const { backups, endedMs } = STORES.log;
    await nodes.sleep(endedMs);
    const network = await nodes.start("eve");
    await assertShop(network.collections.join("shop", { expect: 1, from: [backups.shop] }), STORES.log);
    await assertStock(openStock(network, { migrations, from: [backups.stock] }), STORES.log);
  },
  SEEDS,
);
