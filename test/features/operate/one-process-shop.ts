// A service with a database, an outbox and a worker, configured by the environment. POST adds an order, and GET lists the orders and shipments.
import { createServer } from "node:http";
import { defineQueue, Network } from "../../../src/index.ts";
import { defineDatabase, openDatabase, openOutbox } from "../../../src/sqlite/index.ts";

const Shipments = defineQueue<number>("shipments");
const migrations = ["CREATE TABLE orders (id INTEGER PRIMARY KEY, shipments INTEGER DEFAULT 0)"];

const network = await Network.fromEnv("shop");
const role = process.env["ROLE"] === "standby" ? ({ leadership: "observer" } as const) : {};
const db = openDatabase(network, defineDatabase("orders", { migrations }), role);
const shipping = network.collections.join("shipping", role);
const outbox = openOutbox(db, shipping, Shipments);
shipping.collection(Shipments).work(async ({ value }) => {
  await db.query("UPDATE orders SET shipments = shipments + 1 WHERE id = ?", [value]);
});

async function answer(method: string | undefined): Promise<unknown> {
  if (method === "GET") return (await db.query("SELECT id, shipments FROM orders ORDER BY id")).rows;
  return db.transaction(async (tx) => {
    const id = Number((await tx.query("INSERT INTO orders DEFAULT VALUES")).lastInsertRowid);
    await outbox.add(tx, id);
    return id;
  });
}

const server = createServer(({ method }, response) => {
  response.setHeader("connection", "close");
  answer(method).then(
    (value) => response.end(JSON.stringify(value)),
    (error) => response.writeHead(500).end(String(error)),
  );
});
// The parent may have been killed.
process.on("disconnect", () => process.exit(1));
process.once("SIGTERM", () => void network.close().then(() => process.exit()));
await network.when.ready();
server.listen(0, "127.0.0.1", () => process.send?.(server.address() as object));
