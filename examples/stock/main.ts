// A shop's stock and orders in a replicated SQLite database, with Drizzle. No item is sold twice, whichever nodes take the orders,
// and each order becomes one job that ships it.
//
//   MOSAIK_DATA_DIR=data node --import tsx examples/stock/main.ts
//   curl -X POST localhost:8080/tea
//   curl localhost:8080
//
// By default this forms a single-node group. For three nodes, give each MOSAIK_EXPECT=3, the same MOSAIK_SECRET, and a different PORT and
// MOSAIK_DATA_DIR. Start the first with MOSAIK_LISTEN=127.0.0.1:7100, and the others with MOSAIK_BOOTSTRAP=127.0.0.1:7100.
// examples/kubernetes/stock.yaml deploys it.
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { desc, eq } from "drizzle-orm";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { defineQueue, MosaikError, Network } from "mosaik";
import { handler } from "mosaik/http";
import { drizzleOf, openDatabase, openOutbox } from "mosaik/sqlite";
import { migrations, orders, stock } from "./schema.ts";

const network = await Network.fromEnv("shop");
const db = openDatabase(network, "stock", {
  joinTransactions: false,
  // It depends on the volume, so the manifest sets both.
  maxBytes: Number(process.env["DATABASE_MAX_MIB"] ?? 1_024) * 2 ** 20,
  migrations,
});
const orm = drizzleOf(drizzle, db, { schema: { orders, stock } });

const Shipments = defineQueue<{ id: string; item: string }>("shipments");
const shipping = network.collections.join("shipping");
const outbox = openOutbox(db, shipping, Shipments);
shipping.collection(Shipments).work(({ value }) => console.log(`shipping ${value.item} for order ${value.id}`));

/** Returns undefined if the item is sold out. The callback runs again after a conflict, so it only uses the database. */
function placeOrder(item: string): Promise<string | undefined> {
  const id = randomUUID();
  return orm.transaction(async (tx) => {
    const row = await tx.query.stock.findFirst({ where: eq(stock.item, item) });
    if (!row?.count) return undefined;
    await tx
      .update(stock)
      .set({ count: row.count - 1 })
      .where(eq(stock.item, item));
    await tx.insert(orders).values({ id, item, at: Date.now() });
    await outbox.add(tx, { id, item });
    return id;
  });
}

async function answer({ method, url = "/" }: IncomingMessage, response: ServerResponse): Promise<void> {
  try {
    if (method === "POST") {
      const id = await placeOrder(url.slice(1));
      response.writeHead(id === undefined ? 409 : 201).end(`${id ?? "sold out"}\n`);
    } else {
      const latest = await orm.query.orders.findMany({ orderBy: desc(orders.at), limit: 20 });
      response.end(`${JSON.stringify(latest)}\n`);
    }
  } catch (error) {
    // Orders for the same item kept overtaking this one until its deadline. Nothing was written, so the client can safely retry.
    const isBusy = MosaikError.is(error, "command-rejected") && error.details.reason === "conflict";
    if (!isBusy) console.error(error);
    response.writeHead(isBusy ? 503 : 500).end();
  }
}

// Serves /livez, /readyz and /metrics. The node is ready once its migrations have run.
const health = handler(network);
const server = createServer((request, response) => health(request, response, () => void answer(request, response)));
server.listen(Number(process.env["PORT"] ?? 8080));
await once(server, "listening");
console.log(`http://localhost:${(server.address() as AddressInfo).port}`);

process.once("SIGTERM", async () => {
  server.close();
  await network.close(); // lets transactions in flight finish
  process.exit();
});
