// Runs inside the source of 0.6.0, started by `../record.ts`, and writes the recordings into the folder that it gets as its argument.
import { equal } from "node:assert/strict";
import { FileDisk } from "../../sim/disks/file-disk.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { recordDatabase } from "../0.5.0/record-database.ts";
import { saverInto } from "../recordings.ts";
import { recordMessages } from "../samples.ts";
import { copyOf, exportOf, simulated } from "../stored-nodes.ts";
import { exchange, REQUESTS } from "./libsql.ts";
import { CONSTANTS, SAMPLES } from "./messages.ts";
import { writeAdditions, writeMigrations } from "./record-database.ts";
import { joinShipping, openOrders, ordersOf } from "./shop.ts";
import { replayLock } from "./writer-lock.ts";

/** What a node left behind when it was killed while a connection held the writer lock, and what its application had seen. */
export type RecordedNode = Awaited<ReturnType<typeof recordNode>>;

async function recordNode(nodes: Nodes, snapshotEveryEntries: number) {
  const disk = new FileDisk(nodes.world.random.fork("disk"));
  const network = await nodes.start("ada", { disk });
  const db = openOrders(network, { tuning: { snapshotEveryEntries } });
  const shipping = joinShipping(nodes, network, db);
  const outbox = shipping.open();
  // A closed outbox still builds statements, whose messages then wait.
  await outbox.close();
  const connection = db.connect({ transactionTimeoutMs: 60_000 });
  const beginOrder = async (item: string): Promise<void> => {
    await connection.query("BEGIN IMMEDIATE");
    await connection.query("INSERT INTO orders (item) VALUES (?)", [item]);
    await connection.query(...outbox.statementOf({ item, count: 2n }, { id: item, at: new Date(0) }));
  };

  await beginOrder("tea");
  await connection.query("COMMIT");
  const backup = await exportOf({ export: () => db.backup() });
  await db.query("CREATE TABLE delivered AS SELECT * FROM mosaik_outbox");
  equal((await shipping.ship()).length, 1);
  // This leaves what a crash between a delivery and the deletion of its row would.
  await db.batch([["INSERT INTO mosaik_outbox SELECT * FROM delivered"], ["DROP TABLE delivered"]]);
  await beginOrder("coffee");
  await connection.query("COMMIT");
  await db.query(
    `INSERT INTO mosaik_outbox (queue, value, key) VALUES ('shipping/shipments', '{"item":"milk"}', 'milk')`,
  );
  const orders = await ordersOf(db);
  await beginOrder("uncommitted");
  // Under frequent snapshots, the lock's renewals move everything before them out of the log.
  await nodes.sleep(30_000);
  return { ...copyOf(disk), endedMs: Math.ceil(nodes.nowMs()), orders, backup };
}

const save = saverInto(process.argv[2] as string);

save("messages", recordMessages(SAMPLES, CONSTANTS));
save("database", recordDatabase(writeMigrations, writeAdditions));
save("writer-lock", replayLock());
save("stores", {
  log: await simulated((nodes) => recordNode(nodes, 100_000)),
  snapshot: await simulated((nodes) => recordNode(nodes, 8)),
});
save("libsql", await simulated((nodes) => exchange(nodes, REQUESTS)));
