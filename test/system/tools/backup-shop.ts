// The service of the backup drill. It appends each charge to the file in its argument, which stands for a payment provider.
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineQueue, Network } from "../../../src/index.ts";
import { defineDatabase, openDatabase, openOutbox } from "../../../src/sqlite/index.ts";

export type ShopRequest = { readonly order: string } | { readonly sql: string };

/** Long enough that every backup has unfinished jobs. */
const CHARGE_MS = 300;
const Orders = defineDatabase("orders", { migrations: ["CREATE TABLE orders (id TEXT PRIMARY KEY, paid INT)"] });
const Charges = defineQueue<string>("charges");

process.on("disconnect", () => process.exit(0));
const network = await Network.fromEnv("shop");
const db = openDatabase(network, Orders);
const group = network.collections.join("jobs");
const outbox = openOutbox(db, group, Charges);
await network.when.ready();

group.collection(Charges).work(
  async ({ value, idempotencyKey }) => {
    appendFileSync(process.argv[2] as string, `${value} ${idempotencyKey}\n`);
    await sleep(CHARGE_MS);
    await db.query("UPDATE orders SET paid = 1 WHERE id = ?", [value]);
  },
  { concurrency: 50 },
);

async function handle(request: ShopRequest): Promise<unknown> {
  if ("sql" in request) return (await db.query(request.sql)).rows;
  return db.transaction(async (tx) => {
    await tx.query("INSERT INTO orders VALUES (?, 0)", [request.order]);
    await outbox.add(tx, request.order);
  });
}

process.on("message", (request: ShopRequest & { readonly id: number }) => {
  handle(request).then(
    (result) => process.send?.({ id: request.id, result }),
    (error) => process.send?.({ id: request.id, error: String(error) }),
  );
});
process.send?.("ready");
