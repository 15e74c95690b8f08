// A list of events with two consumer groups. Billing counts each order exactly once, whatever crashes.
import { defineList, defineMap, defineQueue, Network } from "mosaik";

type Order = { id: string; customer: string; cents: number };

const network = await Network.fromEnv("shop");
const shop = network.collections.join("shop", { expect: 3 });
const orders = shop.collection(defineList<Order>("orders", { maxLength: 100_000 }));
const owed = shop.collection(defineMap<string, number>("owed"));
const billing = shop.collection(defineQueue<Order>("billing"));
const shipping = shop.collection(defineQueue<Order>("shipping"));
const receipts = shop.collection(defineQueue<{ order: string }>("receipts"));

billing.follow(orders, { key: (order) => order.customer }); // in order for each customer
billing.work(
  (job) =>
    job.finish((on) => {
      on(owed).increment(job.value.customer, job.value.cents);
      on(receipts).add({ order: job.value.id });
    }),
  { concurrency: 50 },
);

shipping.follow(orders);
shipping.work(async ({ value, signal }) => {
  // Outside of the group a job may run twice, so the warehouse gets an idempotency key.
  const response = await fetch("http://warehouse.internal/ship", {
    method: "POST",
    headers: { "idempotency-key": value.id },
    signal,
  });
  if (!response.ok) throw new Error(`the warehouse says ${response.status}`);
});

await orders.push({ id: "o-1", customer: "ada", cents: 1_200 });
