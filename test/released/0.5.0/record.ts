// Runs inside the source of 0.5.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { defineCell } from "../../../src/index.ts";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, exportOf, simulated } from "../stored-nodes.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";
import { recordDatabase } from "./record-database.ts";
import { fillShop, fillStock, openStock, secret, stockOf } from "./shop.ts";

/** What a node left behind when it was killed, and what its application had seen. */
export type RecordedNode = Awaited<ReturnType<typeof recordNode>>;

async function recordNode(nodes: Nodes, snapshotEveryEntries: number) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const network = await nodes.start("ada", { disk, secret });
  const tuning = { snapshotEveryEntries };
  const shop = network.collections.join("shop", { expect: 1, tuning });
  const db = openStock(network, { tuning });
  await fillStock(db);
  const seen = await fillShop(shop);
  // The cache reports its reads meanwhile.
  await nodes.sleep(10_000);
  // Under frequent snapshots, these writes move everything before them out of the log.
  for (let count = 0; count < 16; count++) await shop.collection(Filler).set(count);
  await db.query("UPDATE items SET luck = 0 WHERE id = 1");
  await nodes.sleep(1_000);
  return {
    ...{ ...copyOf(disk), ...seen, endedMs: Math.ceil(nodes.nowMs()), stock: await stockOf(db) },
    backups: { shop: await exportOf(shop), stock: await exportOf({ export: () => db.backup() }) },
  };
}

const Filler = defineCell<number>("filler");
const save = saverInto(process.argv[2] as string);

save("messages", recordMessages(SAMPLES, CONSTANTS));
save("database", recordDatabase());
save("stores", {
  log: await simulated((nodes) => recordNode(nodes, 100_000)),
  snapshot: await simulated((nodes) => recordNode(nodes, 8)),
});
