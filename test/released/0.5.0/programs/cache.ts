// Written against version 0.5.0. Later versions must compile and run it unchanged.
import { defineCache, defineMap, definePriorityQueue, Network } from "mosaik";

const network = await Network.create("web", { listen: "127.0.0.1:0", logger: false });
const web = network.collections.join("web", { expect: 1, autoRecover: true });
const prices = web.collection(defineCache<string, number>("prices", { maxBytes: 1_000_000, ttlMs: 60_000 }));
const orders = web.collection(defineMap<string, number>("orders"));
const scores = web.collection(definePriorityQueue<string>("scores"));
await web.when.online();

let computed = 0;
const priceOf = (name: string) => prices.getOrCompute(name, async () => 1_200 * ++computed);
console.log(`${(await Promise.all([priceOf("ACME"), priceOf("ACME")])).join(" ")}, ${computed} computed`);

for (const key of ["2024/1", "2025/1", "2025/2"]) await orders.set(key, 1);
const keys = orders.scan({ prefix: "2025/", limit: 100 }).entries.map(([key]) => key);
await orders.clear({ prefix: "2024/" });
await orders.deleteMany(["2025/1"]);
await Promise.all([scores.increment("ada", 30), scores.increment("bob", 50)]);
console.log(`${keys.join(" ")}, ${orders.size} left, rank ${scores.rankOf("ada", { descending: true })}`);
await network.close();
