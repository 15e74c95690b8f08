import { setTimeout as sleep, setInterval as ticks } from "node:timers/promises";
import { gateway } from "../../../src/gateway/index.ts";
import { defineLocks, defineMap, defineService, defineStream, Network } from "../../../src/index.ts";

// A node for the tests of `mosaik status` and `mosaik ui`. It tells its parent its address, and then that it is ready.

const [nodeName, bootstrap, listen = "127.0.0.1:0", work, serviceName = "quote"] = process.argv.slice(2);
const network = await Network.create("shop", {
  ...{ nodeName, bootstrap, listen, logger: false },
  secret: process.env["MOSAIK_SECRET"],
});
for (const name of ["orders", "jobs"]) network.groups.join(name, { expect: 3 });
if (work !== undefined) void doWork(work === "slow");
process.send?.(network.status().addresses[0]);
await network.when.ready();
process.send?.("ready");

/** Writes to a map, asks for a lock that all nodes want, sends and reads prices, and serves a service. */
async function doWork(isSlow: boolean): Promise<void> {
  const stock = network.collections.join("stock", { expect: 3 });
  const levels = stock.collection(defineMap<string, number>("levels"));
  const counts = stock.collection(defineLocks<string>("counts"));
  gateway({ group: stock, collections: [defineMap("levels")], token: "a-token-for-this-test-only" });
  const Prices = defineStream<Uint8Array>("prices");
  const producer = network.streams.produce(Prices, { lagging: "drop-oldest", maxQueued: 16 });
  void readPrices(network.streams.consume(Prices, { maxQueued: 16 }), isSlow ? 500 : 0);
  network.services.serve(defineService(serviceName), () => {});
  await stock.when.online();
  void counts.acquire("shelf-1");
  let at = 0;
  for await (const _ of ticks(20)) {
    // Without a majority the write fails, but the next one is still attempted.
    void levels.set(`item-${++at % 50}`, at).catch(() => {});
    producer.trySend(new Uint8Array(32_768));
  }
}

async function readPrices(prices: AsyncIterable<Uint8Array>, pauseMs: number): Promise<void> {
  for await (const _ of prices) if (pauseMs > 0) await sleep(pauseMs);
}
