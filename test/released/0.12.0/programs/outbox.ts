// Written against version 0.12.0. The next version must compile and run it unchanged, or give an upgrade step.
import { defineQueue, Network } from "mosaik";
import { defineDatabase, openDatabase, openOutbox } from "mosaik/sqlite";

const Shipments = defineQueue<number>("shipments");

const network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
const migrations = ["CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT)"];
const db = openDatabase(network, defineDatabase("orders", { migrations }), { expect: 1 });
const shipping = network.collections.join("shipping", { expect: 1 });
const outbox = openOutbox(db, shipping, Shipments);

await db.transaction(async (tx) => {
  const { lastInsertRowid } = await tx.query("INSERT INTO orders (item) VALUES (?)", ["tea"]);
  await outbox.add(tx, Number(lastInsertRowid));
});
await db.batch([["INSERT INTO orders VALUES (2, 'coffee')"], outbox.statementOf(2)]);

const shipped: number[] = [];
await new Promise<void>((resolve) => {
  shipping.collection(Shipments).work(({ value }) => {
    if (shipped.push(value) === 2) resolve();
  });
});
console.log(`shipped ${shipped.join(" ")}`);
await outbox.close();
await network.close();
