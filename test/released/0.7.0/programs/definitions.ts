// Written against version 0.7.0. Later versions must compile and run it unchanged.
import { defineQueue, Network } from "mosaik";
import { defineDatabase, openDatabase, openOutbox } from "mosaik/sqlite";

const Orders = defineDatabase("orders", { migrations: ["CREATE TABLE orders (item TEXT, photo BLOB)"] });
const Shipments = defineQueue<string>("shipments");

const network = await Network.create("shop", { expect: 1, listen: "127.0.0.1:0", logger: false });
const db = openDatabase(network, Orders);
const shipping = network.collections.join("shipping");
const outbox = openOutbox(db, shipping, Shipments);

await db.transaction(async (tx) => {
  await tx.query("INSERT INTO orders VALUES (?, ?)", ["tea", new Uint8Array(2_000_000)]);
  await outbox.add(tx, "tea");
});
await db.query("ALTER TABLE orders ALTER COLUMN item TO item TEXT NOT NULL");

const shipped = await new Promise<string>((resolve) => {
  shipping.collection(Shipments).work(({ value }) => resolve(value));
});
const { rows } = await db.query<{ bytes: number }>("SELECT length(photo) AS bytes FROM orders");
console.log(`shipped ${shipped}, ${rows[0]?.bytes} bytes`);
await outbox.close();
await network.close();
