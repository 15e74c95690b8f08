// The application whose stores and backup were recorded: a database at version 3, with a large write and an outbox that has no migration.
import { deepEqual } from "node:assert/strict";
import { defineQueue, type Network } from "../../../src/index.ts";
import { defineDatabase, type OpenDatabaseOptions, openDatabase, openOutbox } from "../../../src/sqlite/index.ts";

const Orders = defineDatabase("orders", { migrations: ["CREATE TABLE orders (item TEXT, note TEXT)"] });
const Shipments = defineQueue<string>("shipments");
/** Too large for one log entry. */
const NOTE = "fragile".repeat(160_000);

type Shop = ReturnType<typeof openShop>;

export function openShop(network: Network, options: Pick<OpenDatabaseOptions, "tuning"> = {}) {
  const db = openDatabase(network, Orders, { expect: 1, ...options });
  const shipping = network.collections.join("shipping", { expect: 1, ...options });
  const outbox = openOutbox(db, shipping, Shipments);
  // The job has no id, so a repeated delivery would add a second one. It is due whatever the clock shows.
  const order = (item: string, note = "") =>
    db.batch([["INSERT INTO orders VALUES (?, ?)", [item, note]], outbox.statementOf(item, { at: new Date(0) })]);
  return { db, shipping, outbox, order, shipments: shipping.collection(Shipments) };
}

/** Leaves one message in the queue, and one in the outbox. */
export async function fillShop({ shipping, shipments, outbox, order }: Shop): Promise<void> {
  await shipping.when.online();
  await order("tea", NOTE);
  await shipping.when.matches(() => shipments.counts.waiting === 1);
  await outbox.close();
  await order("coffee");
}

/** Checks that the recorded orders and a new one are stored, and that each becomes one job. */
export async function checkShop({ db, shipments, order }: Shop): Promise<void> {
  await order("milk");
  const shipped: string[] = [];
  await new Promise<void>((resolve) => {
    shipments.work(({ value }) => {
      shipped.push(value);
      if (value === "milk") resolve();
    });
  });
  deepEqual(shipped, ["tea", "coffee", "milk"]);
  const { rows } = await db.query<{ item: string; note: string }>("SELECT * FROM orders ORDER BY rowid");
  deepEqual(
    rows.map(({ item, note }) => [item, note === NOTE]),
    [
      ["tea", true],
      ["coffee", false],
      ["milk", false],
    ],
  );
  deepEqual((await db.query("PRAGMA integrity_check")).rows, [{ integrity_check: "ok" }]);
}
