import { deepEqual, equal, ok } from "node:assert/strict";
import { type CollectionGroup, defineLocks, defineMap } from "../../../src/collections/index.ts";
import { type Nodes, scenario } from "../../support/groups/nodes.ts";
import { snapshotsOf, three } from "./members.ts";

const Orders = defineLocks("orders");
const Workers = defineMap<string, string>("workers");
const NAMES = ["ada", "bob", "cyd"];

/** Starts three members, and picks a follower that the test will disconnect. */
async function open(nodes: Nodes) {
  const groups = await three(nodes);
  const at = groups.findIndex((group) => !group.isLeader);
  return {
    own: groups[at] as CollectionGroup,
    leader: groups.find((group) => group.isLeader) as CollectionGroup,
    name: NAMES[at] as string,
    others: NAMES.filter((_, other) => other !== at),
  };
}

/** Writes enough that a disconnected member needs a snapshot, and waits until its connections are closed. */
async function moveOn(nodes: Nodes, leader: CollectionGroup): Promise<void> {
  const filler = leader.collection(defineMap<string, number>("filler"));
  for (let at = 0; at < 50; at++) await filler.set("x", at);
  await nodes.sleep(12_000);
}

scenario("an owner that catches up by a snapshot restores its expired key, but not the deleted ones", async (nodes) => {
  const { own, leader, name, others } = await open(nodes);
  await own.collection(Workers).set("w", "active", { leaseMs: 120_000 });
  for (const key of ["brief", "expired"]) await own.collection(Workers).set(key, "active", { leaseMs: 5_000 });
  nodes.cut([name], others);
  for (const key of ["w", "brief"]) await leader.collection(Workers).delete(key);
  await moveOn(nodes, leader);
  equal(leader.collection(Workers).size, 0);
  nodes.heal();
  await own.sync({ timeoutMs: 20_000 });
  await nodes.sleep(3_000);
  deepEqual([snapshotsOf(nodes, name), [...leader.collection(Workers).keys()]], [1, ["expired"]]);
});

scenario("a lease ends when its group starts again, because renewals may be lost", async (nodes) => {
  const join = async (name: string) => (await nodes.start(name)).collections.join("shop", { expect: 2 });
  const [, bob] = [await join("ada"), await join("bob")];
  const held = await bob.collection(Orders).acquire("o", { leaseMs: 300_000 });
  nodes.kill("ada");
  await bob.when.noQuorum();
  ok(held.isHeld);
  await bob.recover({ acceptDataLoss: true });
  deepEqual([held.isHeld, held.signal.aborted], [false, true]);
  const next = await nodes.within(5_000, bob.collection(Orders).acquire("o"));
  ok(next.isHeld);
});

/** A group of one member, which is the cheapest way to send many commands. */
async function alone(nodes: Nodes): Promise<CollectionGroup> {
  const group = (await nodes.start("ada")).collections.join("shop", { expect: 1 });
  await group.when.online();
  return group;
}

scenario(
  "a delete wins over the owner's attempt to write its expired key again that is already in flight",
  async (nodes) => {
    const ada = await alone(nodes);
    const dan = (await nodes.start("dan")).collections.join("shop", { leadership: "observer" });
    const workers = ada.collection(Workers);
    const deleted = Array.from({ length: 30 }, (_, at) => `${at}`);
    await dan.collection(Workers).setMany(
      [...deleted, "expired"].map((key) => [key, ""] as const),
      { leaseMs: 5_000 },
    );
    nodes.world.node("dan").pause();
    await nodes.sleep(7_000);
    equal(workers.size, 0);
    nodes.slownessUs = 100_000;
    nodes.world.node("dan").resume();
    // Some of these deletes are applied while the owner's command is in flight.
    for (const key of deleted) {
      await workers.delete(key);
      await nodes.sleep(50);
    }
    await nodes.sleep(2_000);
    deepEqual([...workers.keys()], ["expired"]);
    nodes.slownessUs = 0;
  },
);

/** More keys of the maximum length than fit in one command. */
const LONG_KEYS = Array.from({ length: 1_100 }, (_, at) => `${at}`.padEnd(1_024, "x"));

scenario("long keys expire when they are due together", async (nodes) => {
  const group = await alone(nodes);
  const workers = group.collection(Workers);
  await workers.setMany(
    LONG_KEYS.map((key) => [key, ""] as const),
    { ttlMs: 1_000 },
  );
  nodes.world.node("ada").pause();
  await nodes.sleep(2_000);
  nodes.world.node("ada").resume();
  await nodes.sleep(1_000);
  equal(workers.size, 0);
});

scenario("long keys that expired during a pause are written again", async (nodes) => {
  const ada = await alone(nodes);
  const dan = (await nodes.start("dan")).collections.join("shop", { leadership: "observer" });
  await dan.when.online();
  await dan.collection(Workers).setMany(
    LONG_KEYS.map((key) => [key, ""] as const),
    { leaseMs: 5_000 },
  );
  nodes.world.node("dan").pause();
  await nodes.sleep(7_000);
  equal(ada.collection(Workers).size, 0);
  nodes.world.node("dan").resume();
  await nodes.sleep(5_000);
  equal(ada.collection(Workers).size, LONG_KEYS.length);
  await dan.close();
  equal(ada.collection(Workers).size, 0);
});

scenario("a watcher hears of each key that expired before it read anything", async (nodes) => {
  const workers = (await alone(nodes)).collection(Workers);
  const changes = workers.watch();
  const entries = Array.from({ length: 3_000 }, (_, at) => [`${at}`, ""] as const);
  await workers.setMany(entries, { ttlMs: 1_000 });
  await nodes.sleep(2_000);
  await workers.set("last", "");
  let expired = 0;
  for await (const change of changes) {
    if (change.key === "last") break;
    if (change.type === "delete" && change.isExpired) expired++;
  }
  equal(expired, 3_000);
});
