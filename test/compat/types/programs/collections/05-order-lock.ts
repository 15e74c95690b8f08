// A lock for each order, as with redlock; and one write that only the holder can make.
import { defineLocks, defineMap, Network } from "mosaik";

const network = await Network.create("orders", { secret: process.env["MOSAIK_SECRET"] });
const shop = network.collections.join("shop", { expect: 3 });
const locks = shop.collection(defineLocks("orders"));
const states = shop.collection(defineMap<string, "paid" | "shipped">("states"));

export async function ship(order: string): Promise<void> {
  await locks.run(
    order,
    async (lease) => {
      await fetch(`http://warehouse.internal/${order}`, {
        method: "POST",
        headers: { "fencing-token": String(lease.token) },
        signal: lease.signal,
      });
      const { result: isOurs } = await states.set(order, "shipped", { lease });
      if (!isOurs) throw new Error("somebody else took over");
    },
    { leaseMs: 10_000, signal: AbortSignal.timeout(60_000) },
  );
}
const lease = await locks.tryAcquire("o-1");
console.log(lease ? `ours, token ${lease.token}` : `held by ${locks.holders("o-1")[0]}`);
await lease?.release();
