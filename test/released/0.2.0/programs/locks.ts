// Written against version 0.2.0, with the upgrade step of 0.13.0 for a write under a lost lock.
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { defineLocks, defineMap, type Lease, Network } from "mosaik";

const network = await Network.create("orders", { listen: "127.0.0.1:0", logger: false });
const shop = network.collections.join("shop", { expect: 1 });
const locks = shop.collection(defineLocks("orders"));
const states = shop.collection(defineMap<string, "paid" | "shipped">("states"));

const first: Lease = await locks.acquire("o-1", { leaseMs: 30_000, signal: AbortSignal.timeout(60_000) });
deepEqual(locks.holders("o-1"), [network.peerId]);
equal(await locks.tryAcquire("o-1"), undefined);
await states.set("o-1", "paid", { lease: first });
await first.release();
equal(first.isHeld, false);
await rejects(states.set("o-1", "shipped", { lease: first }), { code: "lease-lost" });

const token: number = await locks.run("o-1", async (lease) => {
  await states.set("o-1", "shipped", { lease });
  return lease.token;
});
ok(token > first.token);

const slots = shop.collection(defineLocks<number>("slots", { permits: 2 }));
const leases = [await slots.tryAcquire(1), await slots.tryAcquire(1), await slots.tryAcquire(1)];
console.log(states.get("o-1"), leases.filter((lease) => lease?.isHeld).length);
await network.close();
