import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import {
  type CollectionGroup,
  defineLocks,
  defineMap,
  type Locks,
  type ReplicatedMap,
} from "../../../src/collections/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";

// What happened to users of other systems with locks and leases. Each test has the number of its fault in the design's list.

const Orders = defineLocks("orders");
const Seats = defineLocks("seats", { permits: 3 });
const States = defineMap<string, string>("states");
const LEASE_MS = 6_000;
const LEASE = { leaseMs: LEASE_MS };

/** A node with its view of the group. */
interface Shop {
  readonly name: string;
  readonly group: CollectionGroup;
  readonly locks: Locks<string>;
  readonly seats: Locks<string>;
  readonly states: ReplicatedMap<string, string>;
}

/** Starts ada, bob and cyd, who vote, and dan, who does not. Waits until they are online. */
async function open(nodes: Nodes): Promise<readonly [ada: Shop, bob: Shop, cyd: Shop, dan: Shop]> {
  const shops: Shop[] = [];
  for (const name of ["ada", "bob", "cyd", "dan"]) {
    const network = await nodes.start(name);
    const role = name === "dan" ? ({ leadership: "observer" } as const) : { expect: 3 };
    const group = network.collections.join("shop", role);
    const views = { locks: group.collection(Orders), seats: group.collection(Seats), states: group.collection(States) };
    shops.push({ name, group, ...views });
  }
  await nodes.within(20_000, Promise.all(shops.map(({ group }) => group.when.online())));
  return shops as [Shop, Shop, Shop, Shop] & Shop[];
}

/** The name of who holds the lock, as this node knows it. */
function holderOf(nodes: Nodes, { locks }: Shop, key: string): string | undefined {
  const [holder] = locks.holders(key);
  return ["ada", "bob", "cyd", "dan"].find((name) => nodes.has(name) && nodes.network(name).peerId === holder);
}

/** Waits until the group has all that was sent. */
const settled = (nodes: Nodes): Promise<void> => nodes.sleep(200);

scenario("a dead lock waiter is skipped", async (nodes) => {
  const [ada, bob, cyd, dan] = await open(nodes);
  const first = await ada.locks.acquire("o", LEASE);
  void dan.locks.acquire("o", LEASE);
  await settled(nodes);
  const third = cyd.locks.acquire("o", { leaseMs: 60_000 });
  await settled(nodes);
  nodes.kill("dan", { silent: true });
  await nodes.sleep(LEASE_MS + 1_000);
  await first.release();
  const next = await nodes.within(200, third);
  // Bob reads his own replica, which may be a moment behind.
  await settled(nodes);
  equal(holderOf(nodes, bob, "o"), "cyd");
  await next.release();
});

scenario("a holder that was paused knows immediately that it lost the lock", async (nodes) => {
  const [ada, bob] = await open(nodes);
  const held = await ada.locks.acquire("o", LEASE);
  const work = ada.locks.run("other", () => nodes.sleep(2 * LEASE_MS), LEASE);
  const outcome = rejects(nodes.within(60_000, work), { code: "lease-lost" });
  await settled(nodes);
  const machine = nodes.world.node("ada");
  machine.pause();
  // The group has the lease still, and would take a renewal.
  await nodes.sleep(LEASE_MS - 500);
  equal(holderOf(nodes, bob, "o"), "ada");
  equal(held.isHeld, false);
  equal(held.signal.aborted, false);
  machine.resume();
  await nodes.sleep(1);
  equal(held.signal.aborted, true);
  const next = await nodes.within(2_000, bob.locks.acquire("o", LEASE));
  equal(held.isHeld, false);
  ok(next.token > held.token);
  await outcome;
  await next.release();
  const lostBy = (name: string): string | undefined =>
    nodes
      .network(name)
      .metrics()
      .match(/^mosaik_leases_lost_total\{group="shop",locks="orders",.*\} (\d+)$/m)?.[1];
  deepEqual(["ada", "bob"].map(lostBy), ["2", "0"]);
});

scenario(
  "a holder that is cut off stops before another one begins, and its late write has no effect",
  async (nodes) => {
    const [ada, bob] = await open(nodes);
    const held = await ada.locks.acquire("o", LEASE);
    equal((await ada.states.set("o", "begun", { lease: held })).result, true);
    nodes.cut(["ada"], ["bob", "cyd", "dan"]);
    const next = await nodes.within(
      3 * LEASE_MS,
      bob.locks.acquire("o", LEASE).then((taken) => {
        ok(held.signal.aborted);
        return taken;
      }),
    );
    equal((await bob.states.set("o", "taken over", { lease: next })).result, true);
    nodes.heal();
    await rejects(nodes.within(20_000, ada.states.set("o", "late", { lease: held })), { code: "lease-lost" });
    equal(bob.states.get("o"), "taken over");
    await next.release();
  },
);

scenario("a wait that is aborted in the step that grants the lock leaves it free", async (nodes) => {
  const [ada, bob, cyd] = await open(nodes);
  const held = await ada.locks.acquire("o", LEASE);
  const controller = new AbortController();
  const waiting = bob.locks.acquire("o", { ...LEASE, signal: controller.signal });
  await settled(nodes);
  const granted = bob.group.when.matches(() => {
    if (holderOf(nodes, bob, "o") !== "bob") return false;
    controller.abort(new Error("too late"));
    return true;
  });
  await held.release();
  await rejects(waiting, /too late/);
  await granted;
  const next = await nodes.within(200, cyd.locks.acquire("o", LEASE));
  await next.release();
  equal(cyd.locks.holders("o").length, 0);
});

scenario("a release during an outage takes effect once there is a leader again", async (nodes) => {
  const [ada, bob] = await open(nodes);
  const terms = { leaseMs: 120_000 };
  const held = await ada.locks.acquire("o", terms);
  nodes.cut(["ada"], ["bob", "cyd", "dan"]);
  nodes.cut(["bob"], ["cyd", "dan"]);
  await nodes.sleep(5_000);
  // It gives up waiting in this time, and goes on later.
  await nodes.within(15_000, held.release());
  nodes.heal();
  const again = await nodes.within(30_000, ada.locks.acquire("o", terms));
  ok(again.token > held.token);
  await again.release();
  const other = await nodes.within(1_000, bob.locks.acquire("o", terms));
  await other.release();
});

scenario("all permits of a process that was killed are free again", async (nodes) => {
  const [ada, bob, , dan] = await open(nodes);
  await Promise.all([1, 2, 3].map(() => dan.seats.acquire("table", LEASE)));
  equal(await ada.seats.tryAcquire("table", LEASE), undefined);
  nodes.kill("dan", { silent: true });
  const taken = await nodes.within(
    LEASE_MS + 1_000,
    Promise.all([ada, bob, ada].map(({ seats }) => seats.acquire("table", LEASE))),
  );
  equal(ada.seats.holders("table").length, 3);
  await Promise.all(taken.map((seat) => seat.release()));
});

scenario("the next waiter gets the lock within a round trip", async (nodes) => {
  const [ada, bob] = await open(nodes);
  const first = await nodes.within(1_000, ada.locks.acquire("o", LEASE));
  const second = bob.locks.acquire("o", LEASE);
  // Far longer than the lease, which is renewed meanwhile.
  await nodes.sleep(5 * LEASE_MS);
  ok(first.isHeld);
  await first.release();
  equal(first.isHeld, false);
  const next = await nodes.within(100, second);
  ok(next.token > first.token);
  await next.release();
});

scenario("a leader that was frozen ends no lease that its successor renewed", async (nodes) => {
  const shops = await open(nodes);
  const leader = shops.find(({ group }) => group.isLeader) as Shop;
  const others = shops.filter((shop) => shop !== leader);
  const leases = await Promise.all(others.map(({ locks, name }) => locks.acquire(name, LEASE)));
  for (const { states, name } of others) await states.set(name, "here", LEASE);
  const machine = nodes.world.node(leader.name);
  machine.pause();
  const names = others.map(({ name }) => name);
  nodes.cut([leader.name], names);
  await nodes.sleep(3 * LEASE_MS);
  machine.resume();
  // Its timers come first: it still takes itself for the leader, and all leases for over.
  await nodes.sleep(50);
  nodes.heal();
  await nodes.sleep(LEASE_MS);
  for (const lease of leases) deepEqual([lease.isHeld, lease.signal.aborted], [true, false]);
  for (const { name } of others) {
    equal(holderOf(nodes, leader, name), name);
    // It was never away: its position is that of the first write.
    ok((leader.states.entry(name)?.position ?? 0) > 0);
  }
});

scenario("no key of a live process expires because the group had no leader", async (nodes) => {
  const [ada, bob, cyd, dan] = await open(nodes);
  for (const { states, name } of [ada, bob, cyd, dan]) await states.set(name, "here", LEASE);
  const positions = (): readonly unknown[] => [...ada.states.keys()].map((name) => ada.states.entry(name)?.position);
  await ada.group.sync();
  const written = positions();
  equal(written.length, 4);
  nodes.cut(["ada"], ["bob", "cyd", "dan"]);
  nodes.cut(["bob"], ["cyd", "dan"]);
  nodes.cut(["cyd"], ["dan"]);
  await nodes.sleep(5 * LEASE_MS);
  // The new leader could remove the keys before it hears their owners.
  nodes.slownessUs = 100_000;
  nodes.heal();
  await nodes.sleep(3 * LEASE_MS);
  // A key that was removed and written again would have another position.
  deepEqual(positions(), written);
});

scenario(
  "a leased key that expired while its process was paused returns, unless another node has set or deleted it",
  async (nodes) => {
    const [ada, bob, , dan] = await open(nodes);
    for (const key of ["a", "b", "c"]) await dan.states.set(key, "dan", LEASE);
    await nodes.sleep(3 * LEASE_MS);
    equal(ada.states.size, 3);
    const machine = nodes.world.node("dan");
    machine.pause();
    await nodes.within(
      LEASE_MS + 1_000,
      ada.group.when.matches(() => ada.states.size === 0),
    );
    await ada.states.set("b", "ada");
    await bob.states.delete("c");
    machine.resume();
    await nodes.within(
      LEASE_MS,
      ada.group.when.matches(() => ada.states.has("a")),
    );
    await nodes.sleep(LEASE_MS);
    deepEqual([...ada.states].sort(), [
      ["a", "dan"],
      ["b", "ada"],
    ]);
  },
);

scenario("a touch does not bring back what another request deleted", async (nodes) => {
  const [ada, bob] = await open(nodes);
  await ada.states.set("session", "ada", LEASE);
  await bob.states.delete("session");
  equal((await ada.states.touch("session", { ttlMs: 60_000 })).result, false);
  equal((await ada.states.touch("session", LEASE)).result, false);
  await nodes.sleep(2 * LEASE_MS);
  equal(bob.states.has("session"), false);
});

scenario("a node that closes leaves its locks and keys to others at once", async (nodes) => {
  const [ada, bob, , dan] = await open(nodes);
  await dan.locks.acquire("o", { leaseMs: 60_000 });
  await dan.states.set("dan", "here", { leaseMs: 60_000 });
  await dan.states.set("kept", "for ever", { leaseMs: 60_000 });
  await dan.states.touch("kept", {});
  const next = bob.locks.acquire("o", LEASE);
  await settled(nodes);
  await dan.group.close();
  await nodes.within(200, next);
  deepEqual([...ada.states.keys()], ["kept"]);
});

scenario("a node that closes without a majority does not wait for its locks", async (nodes) => {
  const [, , , dan] = await open(nodes);
  const held = await dan.locks.acquire("o", { leaseMs: 60_000 });
  const waiting = dan.locks.acquire("o", { leaseMs: 60_000 });
  await settled(nodes);
  nodes.cut(["dan"], ["ada", "bob", "cyd"]);
  await nodes.within(5_000, dan.group.close());
  ok(held.signal.aborted);
  await rejects(waiting, { code: "closed" });
});
