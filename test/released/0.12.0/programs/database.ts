// Written against version 0.12.0. The next version must compile and run it unchanged, or give an upgrade step.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MosaikError, Network } from "mosaik";
import { type Database, defineDatabase, openDatabase } from "mosaik/sqlite";

const migrations = [
  "CREATE TABLE stock (item TEXT PRIMARY KEY, count INT CHECK (count >= 0)); INSERT INTO stock VALUES ('tea', 3)",
  "CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT REFERENCES stock, at DEFAULT CURRENT_TIMESTAMP)",
];

function order(db: Database, item: string, count: number) {
  return db.transaction(async (tx) => {
    await tx.query("INSERT INTO orders (item) VALUES (?)", [item]);
    await tx.query("UPDATE stock SET count = count - ? WHERE item = ?", [count, item]);
  });
}

const dataDir = mkdtempSync(join(tmpdir(), "shop-"));
const network = await Network.create("shop", { listen: "127.0.0.1:0", dataDir, logger: false });
const db = openDatabase(network, defineDatabase("orders", { migrations }), { expect: 1 });
await order(db, "tea", 2);
const reason = await order(db, "tea", 2).catch((error: unknown) =>
  MosaikError.is(error, "command-rejected") ? error.details.reason : error,
);
const [stock, orders] = await db.batch([["SELECT count FROM stock"], ["SELECT id FROM orders"]]);

const from: Uint8Array[] = [];
for await (const chunk of db.backup()) from.push(chunk);
const copy = openDatabase(network, defineDatabase("copy", { migrations }), { expect: 1, from });
const { rows } = await copy.query<{ item: string }>("SELECT item FROM orders");
console.log(`${reason}, ${stock?.rows[0]?.["count"]} left, ${orders?.rows.length} order, restored ${rows[0]?.item}`);

await network.close();
rmSync(dataDir, { recursive: true });
