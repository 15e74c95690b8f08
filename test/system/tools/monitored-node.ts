import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { gateway } from "../../../src/gateway/index.ts";
import { handler } from "../../../src/http/index.ts";
import { defineMachine, defineMap, defineQueue, defineService, defineStream, Network } from "../../../src/index.ts";

// A node under the eyes of Prometheus, with some traffic. It tells its parent when it is ready, and closes on SIGTERM.

const { listen, bootstrap, dataDir, port } = JSON.parse(process.argv[2] ?? "{}");
const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (state, by: number) => (state.value += by) },
});
const Prices = defineStream<number>("prices");
const Quote = defineService<number, number>("quote");

const network = await Network.create("shop", { listen, bootstrap, dataDir, logger: false });
const server = createServer(handler(network)).listen(port, "127.0.0.1");
const orders = network.groups.join("orders", { machine: Counter, expect: 3 });
const shelf = network.collections.join("carts", { expect: 3 });
const carts = shelf.collection(defineMap<string, number>("carts"));
const mail = shelf.collection(defineQueue<number>("mail"));
mail.work(() => {});
gateway({ group: shelf, collections: [defineMap("carts")], token: "a-token-for-this-test-only" });
const prices = network.streams.produce(Prices);
network.streams.consume(Prices);
network.services.serve(Quote, (cents) => cents);
const quotes = network.services.connect(Quote);
await network.when.ready();

const traffic = setInterval(() => {
  // Without a majority these fail, as they should.
  orders.execute({ add: 1 }, { timeoutMs: 1_000 }).catch(() => {});
  carts.set("ada", 1, { timeoutMs: 1_000 }).catch(() => {});
  mail.add(1, { timeoutMs: 1_000 }).catch(() => {});
  prices.send(1).catch(() => {});
  quotes.call(1).catch(() => {});
}, 100);
process.once("SIGTERM", async () => {
  clearInterval(traffic);
  server.close();
  server.closeAllConnections();
  await network.close();
  process.exit();
});
// The process ends when its parent is killed.
process.once("disconnect", () => process.exit());
process.send?.((server.address() as AddressInfo).port);
