import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { type CollectionGroup, defineLocks, defineMap } from "../../../src/collections/index.ts";
import type { Sim } from "../../../src/sim/index.ts";
import { simulate } from "../../support/simulate.ts";

const Load = defineMap<string, number>("load");
const Locks = defineLocks("locks");
const leaseMs = 5_000;

interface Story {
  readonly sim: Sim;
  readonly owner: CollectionGroup;
  readonly leader: CollectionGroup;
  /** The owner can still send, but hears nothing. */
  deafen(): void;
  /** Cuts the owner off until its keys have lapsed, runs `meanwhile`, and lets the owner catch up by a snapshot. */
  partition(meanwhile?: () => Promise<unknown>): Promise<void>;
}

function story(title: string, run: (story: Story) => Promise<void>): void {
  const play = async (sim: Sim): Promise<void> => {
    const options = { expect: 3, timeoutMs: 60_000, tuning: { snapshotEveryEntries: 16 } };
    const join = async (name: string) => {
      const node = await sim.node(name);
      return { node, group: node.network.collections.join("shop", options) };
    };
    const all = [await join("ada"), await join("bob"), await join("cyd")];
    await Promise.all(all.map(({ group }) => group.when.online()));
    await sim.sleep(1_500);
    all.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader));
    const [first, second, last] = all as [(typeof all)[0], (typeof all)[0], (typeof all)[0]];
    const [leader, others] = [first.group, [first.node, second.node]];
    const partition: Story["partition"] = async (meanwhile) => {
      sim.cut(last.node, others);
      await meanwhile?.();
      await sim.sleep(leaseMs + 2_000);
      for (let at = 0; at < 50; at++) await leader.collection(defineMap<string, number>("other")).set("key", at);
      await sim.sleep(5_000);
      sim.heal();
      await last.group.sync();
      await sim.sleep(leaseMs);
    };
    await run({
      sim,
      owner: last.group,
      leader,
      deafen: () => sim.cut(others, last.node, { oneWay: true }),
      partition,
    });
  };
  test(title, async () => void (await simulate(play, { seeds: 1 })));
}

story("a leased key returns with its last value, whichever write the owner missed", async (s) => {
  const [own, seen] = [s.owner.collection(Load), s.leader.collection(Load)];
  for (const key of ["incremented", "incremented by another"]) await own.set(key, 1, { leaseMs });
  await own.set("touched", 1);
  s.deafen();
  const calls = [own.increment("incremented"), own.touch("touched", { leaseMs }), own.set("new", 3, { leaseMs })];
  await s.sim.sleep(50);
  await s.partition(() => seen.increment("incremented by another", 4));
  await Promise.all(calls);
  deepEqual(Object.fromEntries(seen), { incremented: 2, "incremented by another": 5, touched: 1, new: 3 });
});

story("a lapsed key returns unless a prefix or a list of keys has deleted it", async (s) => {
  const [own, seen] = [s.owner.collection(Load), s.leader.collection(Load)];
  for (const key of ["a/1", "b/1", "b/2", "b/3"]) await own.set(key, 1, { leaseMs });
  await s.partition(async () => {
    await s.sim.sleep(leaseMs + 2_000);
    equal(seen.size, 0);
    await Promise.all([seen.clear({ prefix: "a/" }), seen.deleteMany(["b/1"])]);
  });
  deepEqual(Object.fromEntries(seen), { "b/2": 1, "b/3": 1 });
});

story("a restored key stays gone after a TTL that another node gave it", async (s) => {
  const seen = s.leader.collection(Load);
  await s.owner.collection(Load).set("key", 1, { leaseMs });
  await s.partition();
  equal(seen.get("key"), 1);
  await s.partition(() => seen.touch("key", { ttlMs: 100 }));
  equal(seen.get("key"), undefined);
});

story("a key that was written under a lock returns only while that lock is held", async (s) => {
  const [own, locks, seen] = [s.owner.collection(Load), s.owner.collection(Locks), s.leader.collection(Load)];
  const [short, long] = [await locks.acquire("short", { leaseMs }), await locks.acquire("long", { leaseMs: 120_000 })];
  await own.set("short", 1, { lease: short, leaseMs });
  await own.set("long", 1, { lease: long, leaseMs });
  await own.set("plain", 1, { leaseMs });
  await s.partition();
  deepEqual([...seen.keys()].sort(), ["long", "plain"]);
  await long.release();
  await s.partition();
  deepEqual([...seen.keys()], ["plain"]);
});

story("`close` deletes a leased key whose write is still in flight", async (s) => {
  const written = s.owner.collection(Load).set("key", 1, { leaseMs: 60_000 });
  await Promise.allSettled([written, s.owner.close()]);
  await s.sim.sleep(500);
  equal(s.leader.collection(Load).get("key"), undefined);
});
