// Written against version 0.3.0. Later versions must compile and run it unchanged.
import { defineList, defineQueue } from "mosaik";
import { localCollections } from "mosaik/testing";

const HOUR_MS = 3_600_000;
const shop = localCollections();
const reports = shop.collection(defineQueue<null>("reports"));
let count = 0;
reports.work(() => void count++);
reports.schedule("hourly", HOUR_MS, null);
await shop.advance(HOUR_MS / 2);
for (let hour = 1; hour <= 3; hour++) {
  await shop.advance(HOUR_MS);
  await shop.when.matches(() => reports.counts.waiting + reports.counts.running === 0);
}

const orders = shop.collection(defineList<string>("orders", { maxLength: 100 }));
const index = shop.collection(defineQueue<string>("index"));
const indexed: string[] = [];
index.follow(orders, { where: (order) => order !== "skipped", key: () => "all" });
index.work((job) => void indexed.push(job.value));
await orders.pushMany(["a", "skipped", "b"]);
await shop.when.matches(() => index.counts.done === 2);

console.log(`${count} reports, indexed ${indexed.join(" ")}`);
await shop.close();
