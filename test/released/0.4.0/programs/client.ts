// Written against version 0.4.0. Later versions must compile and run it unchanged.
import { rejects } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { defineLocks, defineMap, defineQueue, Network } from "mosaik";
import { type Client, connect, MosaikError } from "mosaik/client";
import { type Grant, gateway } from "mosaik/gateway";

const Stock = defineMap<string, number>("stock");
const Tasks = defineLocks("tasks");
const Receipts = defineQueue<string, string>("receipts");
const GRANTS = new Map<string, Grant>([
  ["token-of-the-shop", { id: "shop", read: true, write: true }],
  ["token-of-the-report", { id: "report", read: ["stock"] }],
]);

const network = await Network.create("shop", { listen: "127.0.0.1:0", logger: false });
const group = network.collections.join("shop", { expect: 1 });
const calls = gateway({ group, collections: [Stock, Tasks, Receipts], authorize: (token) => GRANTS.get(token) });
const server = createServer(calls);
await Promise.all([once(server.listen(0, "127.0.0.1"), "listening"), network.when.ready()]);
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

const shop: Client = connect(url, { token: "token-of-the-shop" });
const stock = shop.collection(Stock);
await shop.collection(Tasks).run("restock", (lease) => stock.increment("tea", 10, { lease }));
await shop.transaction(async (on) => {
  on(stock).set("tea", ((await on(stock).get("tea")) ?? 0) - 1);
});
shop.collection(Receipts).work(({ value }) => `sent to ${value}`);
const receipt = await group.collection(Receipts).run("ada");

const report = connect([url], { token: () => "token-of-the-report", consistency: "strong" });
await rejects(report.collection(Stock).set("tea", 0), (error) => MosaikError.is(error, "not-allowed"));
console.log(`${await report.collection(Stock).get("tea")} left, ${receipt}`);

await Promise.all([shop.close(), report.close()]);
await calls.close();
server.close();
server.closeAllConnections();
await network.close();
