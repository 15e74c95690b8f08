import { deepEqual, doesNotReject, equal, rejects } from "node:assert/strict";
import { type CollectionGroup, defineLocks, defineMap } from "../../../src/collections/index.ts";
import { LIMITS } from "../../../src/env/index.ts";
import { scenario } from "../../support/groups/nodes.ts";
import { three } from "./members.ts";

/** Ordinary writes start to wait here. */
const WRITES_IN_FLIGHT_MAX = LIMITS.windowEntriesMax - LIMITS.reservedEntriesMax;
const Orders = defineLocks("orders");
const Workers = defineMap<string, string>("workers");

scenario(
  "a process with a full window renews and releases its locks, and expires entries as the leader",
  async (nodes) => {
    const leader = (await three(nodes)).find((group) => group.isLeader) as CollectionGroup;
    const [orders, workers] = [leader.collection(Orders), leader.collection(Workers)];
    const [kept, released] = [await orders.acquire("kept", { leaseMs: 5_000 }), await orders.acquire("released")];
    await workers.set("brief", "", { ttlMs: 1_000 });
    // A round trip now takes 0.8 s, so a few rounds keep the window full for longer than the lease.
    nodes.slownessUs = 400_000;
    let isBusy = true;
    const writers = Array.from({ length: LIMITS.windowEntriesMax + 10 }, async () => {
      while (isBusy) await workers.set("busy", "").catch(() => nodes.sleep(1));
    });
    await rejects(workers.set("one more", "", { timeoutMs: 10 }), { code: "overloaded" });
    await released.release();
    equal(orders.holders("released").length, 0);
    await nodes.sleep(4_000);
    deepEqual([kept.isHeld, workers.has("brief")], [true, false]);
    isBusy = false;
    await Promise.all(writers);
  },
);

scenario("releases use the reserve when they outnumber the room that writes leave in the window", async (nodes) => {
  const leader = (await three(nodes)).find((group) => group.isLeader) as CollectionGroup;
  const [orders, workers] = [leader.collection(Orders), leader.collection(Workers)];
  const keys = Array.from({ length: LIMITS.windowEntriesMax - WRITES_IN_FLIGHT_MAX + 10 }, (_, at) => `order ${at}`);
  const leases = await Promise.all(keys.map((key) => orders.acquire(key)));
  nodes.slownessUs = 100_000;
  const flood = () => Promise.all(Array.from({ length: WRITES_IN_FLIGHT_MAX }, () => workers.set("busy", "")));
  // This widens the links' windows, which could otherwise end between the writes and the releases.
  await flood();
  const writes = flood();
  const releases = leases.map((lease) => lease.release());
  await writes;
  // A release that had waited for room would be sent only now, and take another round trip.
  await doesNotReject(nodes.within(100, Promise.all(releases), "the releases"));
  equal(keys.flatMap((key) => orders.holders(key)).length, 0);
});
