// Stock, orders and shipping, without any HTTP.
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { and, desc, eq, gt, sql } from "drizzle-orm";
import { readMigrationFiles } from "drizzle-orm/migrator";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { defineCache, defineQueue, defineTopic, type Job, type Network } from "mosaik";
import { defineDatabase, drizzleOf, openDatabase, openOutbox } from "mosaik/sqlite";
import { orders, stock } from "./schema.ts";

export interface Shipment {
  id: string;
  customer: string;
  item: string;
}

export interface ShopOptions {
  /** Calls the carrier. A retry has the same `idempotencyKey`, so that the carrier can ignore it. */
  ship(shipment: Shipment, job: { idempotencyKey: string; signal: AbortSignal }): Promise<void>;
  databaseMaxBytes?: number;
}

export type Shop = ReturnType<typeof openShop>;

const files = readMigrationFiles({ migrationsFolder: join(import.meta.dirname, "drizzle") });
const Stock = defineDatabase("stock", { migrations: files.map((file) => file.sql.join("\n;")) });
const Shipments = defineQueue<Shipment>("shipments");
const Catalog = defineCache<string, string[]>("catalog", { maxBytes: 2 ** 20, ttlMs: 5_000 });
/** Carries the id of each order that has changed, in a channel for each customer. */
export const OrderChanges = defineTopic<string>("order-changes");

export function openShop(network: Network, { ship, databaseMaxBytes = 2 ** 30 }: ShopOptions) {
  const db = openDatabase(network, Stock, { maxBytes: databaseMaxBytes });
  const orm = drizzleOf(drizzle, db, { schema: { orders, stock } });
  const group = network.collections.join("shop");
  const catalog = group.collection(Catalog);
  const outbox = openOutbox(db, group, Shipments);
  const changes = network.topics.open(OrderChanges);

  // The change is already committed, so a failed announcement must not fail its request or job.
  const announce = ({ customer, id }: Shipment) => changes.publish(customer, id).catch(console.error);

  async function shipOrder(job: Job<Shipment>): Promise<void> {
    await ship(job.value, job);
    await orm.update(orders).set({ status: "shipped" }).where(eq(orders.id, job.value.id));
    await announce(job.value);
  }

  // A process whose migration has failed must take no jobs, because it could ship an order but not record that.
  db.when
    .online()
    .then(() => group.collection(Shipments).work(shipOrder, { concurrency: 10, attempts: 12 }))
    .catch(console.error);

  return {
    /** Lists the items in stock, as of a few seconds ago. */
    listItems: () =>
      catalog.getOrCompute("in-stock", async () => {
        const rows = await orm.query.stock.findMany({ where: gt(stock.count, 0), orderBy: stock.item });
        return rows.map(({ item }) => item);
      }),

    listOrders: async (customer: string) =>
      orm.query.orders.findMany({ where: eq(orders.customer, customer), orderBy: desc(orders.at), limit: 20 }),

    /** Returns the id of the new order, or undefined if the item is not in stock. */
    async placeOrder(customer: string, item: string): Promise<string | undefined> {
      const order = { id: randomUUID(), customer, item };
      const isPlaced = await orm.transaction(async (tx) => {
        const taken = await tx
          .update(stock)
          .set({ count: sql`${stock.count} - 1` })
          .where(and(eq(stock.item, item), gt(stock.count, 0)))
          .returning({ item: stock.item });
        if (taken.length === 0) return false;
        await tx.insert(orders).values({ ...order, status: "placed", at: new Date() });
        await outbox.add(tx, order);
        return true;
      });
      if (!isPlaced) return undefined;
      await announce(order);
      return order.id;
    },
  };
}
