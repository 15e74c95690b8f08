// The application whose stores were recorded: a group with every kind of collection, and a group with a custom state machine.
import { rejects } from "node:assert/strict";
import * as mosaik from "../../../src/index.ts";
import type { Nodes } from "../../support/groups/nodes.ts";
import { FORM_2_VALUES } from "./messages.ts";

/** Lifetimes of the keys and the lock that still exist when the recording ends. */
export const LEASE_MS = 20_000;
export const TTL_MS = 40_000;

export function collectionsOf(shop: mosaik.CollectionGroup) {
  return {
    stock: shop.collection(mosaik.defineMap<mosaik.Key, number>("stock")),
    values: shop.collection(mosaik.defineMap("values")),
    sessions: shop.collection(mosaik.defineMap<string, string>("sessions")),
    cleared: shop.collection(mosaik.defineMap("cleared")),
    tags: shop.collection(mosaik.defineSet("tags")),
    motto: shop.collection(mosaik.defineCell<string>("motto")),
    formation: shop.collection(mosaik.defineOnce<string>("founder")),
    orders: shop.collection(mosaik.defineList<string>("orders", { maxLength: 4 })),
    jobs: shop.collection(mosaik.definePriorityQueue<string, string>("jobs")),
    locks: shop.collection(mosaik.defineLocks("locks")),
  };
}

/** @param isFixed - `fail` no longer throws, so a replica that applied the failed command again would end with an extra note */
export function preconditionsOf(isFixed: boolean) {
  return mosaik.defineMachine("notes", {
    state: () => ({ notes: [] as unknown[] }),
    commands: {
      add: (state, note: unknown) => state.notes.push(note),
      fail: (state) => {
        state.notes.push("failed");
        if (!isFixed) throw new Error("a bug");
      },
    },
    queries: { all: (state) => state.notes },
  });
}

export async function writeNotes(notes: mosaik.Group<ReturnType<typeof preconditionsOf>>): Promise<void> {
  await notes.execute({ add: FORM_2_VALUES });
  await rejects(notes.execute("fail"), { code: "command-failed" });
  for (let count = 1; count <= 8; count++) await notes.execute({ add: count });
}

/** Uses every operation of collections, and returns the fencing token of the lock that it leaves held. */
export async function fillShop(nodes: Nodes, shop: mosaik.CollectionGroup): Promise<number> {
  const { stock, values, sessions, cleared, tags, motto, formation, orders, jobs, locks } = collectionsOf(shop);
  await sessions.set("expired", "x", { ttlMs: 100 });
  await visit(nodes, shop);

  await stock.setMany([
    ["tea", 10],
    [7, 1],
    [-0.5, 2],
    [2n ** 70n, 3],
    ["deleted", 4],
  ]);
  await stock.delete("deleted");
  await stock.increment("tea", 2.5);
  await stock.update(7, (count = 0) => count * 5);
  await stock.set("tea", 0, { ifPosition: 1 }); // a stale position, so this is in the log and has no effect
  await values.set("form 2", FORM_2_VALUES);
  await cleared.set("key", 1);
  await cleared.clear();
  await tags.addMany(["new", "sale", "old"]);
  await tags.delete("old");
  await motto.set("fresh daily");
  await formation.set("ada");
  await formation.set("bob");

  await orders.pushMany(["a", "b", "c", "d", "e"]);
  await orders.shift();
  await orders.pop();
  await orders.splice(1, 1, ["x", "y"]);
  for (const [priority, key] of [..."abcdefg"].entries()) await jobs.set({ key, value: `job ${key}`, priority });
  await jobs.update("b", { priority: 4.5, value: "changed" });
  await jobs.delete("c");
  await jobs.deleteRange({ from: 3, below: 4 });
  await jobs.takeMin();
  await jobs.takeMax();
  await shop.transaction((on) => {
    on(stock).set("tea", (stock.get("tea") ?? 0) - 1);
    on(orders).push(`order ${orders.length}`);
  });

  await sessions.set("ttl", "bob", { ttlMs: TTL_MS });
  await sessions.set("touched", "cyd", { ttlMs: 5_000 });
  await sessions.touch("touched", { ttlMs: TTL_MS });
  await sessions.set("leased", "dan", { leaseMs: LEASE_MS });
  await locks.run("released", () => {});
  const lease = await locks.acquire("held", { leaseMs: LEASE_MS });
  await stock.set("fenced", 1, { lease });
  return lease.token;
}

/** A second node causes the housekeeping operations: it contends for a key, loses a leased key in a partition, restores it, and shuts down. */
async function visit(nodes: Nodes, shop: mosaik.CollectionGroup): Promise<void> {
  const network = await nodes.start("bob");
  const observer = network.collections.join("shop", { leadership: "observer" });
  const { sessions } = collectionsOf(observer);
  await sessions.set("bob's", "x", { leaseMs: 5_000 });
  nodes.slownessUs = 300_000;
  // After two conflicts the slow node gets priority for the key, so some of the leader's own writes are queued and time out.
  const slow = collectionsOf(observer).stock.update("contended", () => 0);
  const { stock } = collectionsOf(shop);
  for (let round = 1; round <= 12; round++) {
    await Promise.allSettled([stock.set("contended", round, { timeoutMs: 200 }), nodes.sleep(300)]);
  }
  await slow;
  await stock.set("contended", 25);
  nodes.slownessUs = 0;
  nodes.cut(["ada"], ["bob"]);
  await nodes.sleep(8_000);
  nodes.heal();
  await nodes.sleep(10_000);
  await network.close();
  // The group forgets a client that has been inactive for ten minutes.
  await nodes.sleep(601_000);
}
