import { deepEqual, doesNotMatch, doesNotReject, equal, match, ok } from "node:assert/strict";
import { LIMITS } from "../../../src/env/index.ts";
import { defineLocks, defineService, defineStream } from "../../../src/index.ts";
import type { SimulatedNode } from "../../../src/sim/simulation.ts";
import { Counter } from "./cast.ts";
import { FIRST, joinCounter, startAtHome, startRelay } from "./relay-kit.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

/** With so many groups, some share a connection, even though the first few links are dialed before the catalog lists all groups. */
const GROUPS = LIMITS.ownConnectionsMax + 4;
const Ticks = defineStream<number>("ticks");
const Double = defineService<number, number>("double");

/** Starts a node behind its own NAT, at an address that does not respond to others. */
function startHidden(sim: StorySim, name: string): Promise<SimulatedNode> {
  return sim.simulation.addNode(name, { bootstrap: FIRST }, { nat: name });
}

type InspectedLink = Readonly<{ peer: string; relay?: string; protocol: string; isInitiator: boolean }>;

function linksOf({ network }: SimulatedNode, protocol: string): readonly InspectedLink[] {
  const links = network.inspect().links as readonly InspectedLink[];
  return links.filter((link) => link.protocol === `mosaik/${protocol}/1`);
}

function metricOf({ network }: SimulatedNode, name: string): number {
  return Number(new RegExp(`^mosaik_relay_${name}\\S* (\\d+)`, "m").exec(network.metrics())?.[1]);
}

/** Both nodes join with `expect: 1` and write immediately. Two groups would each return 1. */
async function writeFromBoth(ada: SimulatedNode, bob: SimulatedNode): Promise<void> {
  const writes = [ada, bob].map((node) => joinCounter(node, 1).execute({ add: 1 }, { timeoutMs: 30_000 }));
  deepEqual((await Promise.all(writes)).map(({ result }) => result).sort(), [1, 2]);
}

story("two linked nodes that join and write at the same time form one group", async (sim) => {
  const [ada, bob] = [await sim.simulation.addNode("ada"), await sim.simulation.addNode("bob")];
  await sim.meets(() => linksOf(ada, "discovery").length > 0, { withinMs: 5_000 });
  await writeFromBoth(ada, bob);
});

story("two nodes behind NAT share a group, a lock, a stream and a service through a relay", async (sim) => {
  const relay = await startRelay(sim);
  const [ada, bob] = await Promise.all([startAtHome(sim, "ada"), startAtHome(sim, "bob")]);
  await writeFromBoth(ada, bob);
  deepEqual(
    linksOf(ada, "group").map((link) => link.relay),
    [relay.peerId],
  );

  const order: string[] = [];
  const hold = ({ network, name }: SimulatedNode) =>
    network.collections
      .join("shop", { expect: 2 })
      .collection(defineLocks("locks"))
      .run("key", async () => {
        order.push(name);
        await network.clock.sleep(100);
        order.push(name);
      });
  await Promise.all([hold(ada), hold(bob)]);
  deepEqual([order[0], order[2]], [order[1], order[3]]);

  const producer = ada.network.streams.produce(Ticks);
  // The relay itself cannot dial ada either.
  const consumers = [bob, relay].map(({ network }) => network.streams.consume(Ticks));
  await sim.meets(() => producer.consumers.length === 2, { withinMs: 5_000 });
  await producer.send(7);
  for (const consumer of consumers) equal((await consumer[Symbol.asyncIterator]().next()).value, 7);
  deepEqual(
    linksOf(relay, "stream").map((link) => link.relay),
    [undefined],
  );

  ada.network.services.serve(Double, (value) => 2 * value);
  equal(await bob.network.services.connect(Double, { require: { maxRttMs: 1_000 } }).call(21), 42);

  await sim.sleep(70_000);
  for (const { network } of [ada, bob, relay]) {
    deepEqual(
      network.status().problems.filter(({ code }) => code === "unreachable"),
      [],
    );
  }
});

story("group formation waits for a member that has not reached its relay yet", async (sim) => {
  await sim.simulation.addNode("hub");
  const bob = await startAtHome(sim, "bob");
  await joinCounter(bob, 1).execute({ add: 1 });
  const starting = startRelay(sim, "relay", { bootstrap: FIRST });
  sim.cut(bob, await starting);
  await sim.sleep(200);
  const ada = await startAtHome(sim, "ada");
  const written = joinCounter(ada, 1).execute({ add: 1 }, { timeoutMs: 30_000 });
  await sim.sleep(4_000);
  sim.heal();
  equal((await written).result, 2);
});

story("group formation waits for a member whose NAT has dropped its connections", async (sim) => {
  const relay = await startRelay(sim);
  const bob = await startAtHome(sim, "bob");
  await joinCounter(bob, 1).execute({ add: 1 });
  await sim.sleep(12_000 + sim.random() * 2_000);
  sim.halfOpen(bob, relay);
  await sim.sleep(4_000);
  equal((await joinCounter(await startAtHome(sim, "ada"), 1).execute({ add: 1 }, { timeoutMs: 60_000 })).result, 2);
});

story("in-memory voters with forwarded ports restart although their beacon relays", async (sim) => {
  await startRelay(sim);
  const tuning = { removeDeadAfterMs: 10_000 };
  const nodes: SimulatedNode[] = [];
  for (const host of [2, 3, 4, 5]) {
    const advertise = `10.1.0.${host}:7000`;
    sim.dns.balance(advertise, () => `10.0.0.${host}:7000`);
    const node = await sim.simulation.addNode(`n${host}`, { bootstrap: FIRST, advertise }, { isDurable: false });
    node.join("counter", { machine: Counter, storage: "memory", expect: 3, maxVoters: 3, tuning });
    if (nodes.push(node) >= 3) await node.group("counter").execute({ add: 1 });
  }
  await sim.sleep(2_000);
  sim.allowNewBeginning();
  const voters = nodes.slice(0, 3);
  for (const voter of voters) voter.crash();
  await sim.sleep(3_000);
  for (const voter of voters) await voter.restart({ keepDisk: false });
  await voters[0]?.group("counter").execute({ add: 1 }, { timeoutMs: 60_000 });
});

story("a group in memory stops waiting for a relay and a member that stay unreachable", async (sim) => {
  await sim.simulation.addNode("hub");
  await startAtHome(sim, "relay", { relay: true, advertise: "192.168.7.7:7000" });
  const bob = await startAtHome(sim, "bob");
  joinCounter(bob, 2);
  await sim.sleep(1_000);
  const { network } = await startAtHome(sim, "ada");
  const group = network.groups.join("counter", { machine: Counter, expect: 1, storage: "memory" });
  await group.execute({ add: 1 }, { timeoutMs: 33_000 });
});

story("a relayed group serves again after its relay returns with a different id", async (sim) => {
  const relay = await startRelay(sim, "relay", { bootstrap: [] });
  const nodes = [await startHidden(sim, "ada"), await startHidden(sim, "bob"), await startAtHome(sim, "cyd")];
  const groups = nodes.map((node) => joinCounter(node, 3));
  for (const [round, downMs] of [0, 40_000].entries()) {
    await Promise.all(groups.map((group) => group.execute({ add: 1 })));
    relay.crash({ silent: sim.random() < 0.5 });
    await sim.sleep(downMs);
    await relay.restart({ keepDisk: false });
    await Promise.all(groups.map((group) => group.execute({ add: 1 }, { timeoutMs: 30_000 })));
    equal((await groups[0]?.query("value"))?.result, 6 * (round + 1));
  }
});

story("an in-memory member behind NAT does not count as dead because another node has its address", async (sim) => {
  const relay = await startRelay(sim);
  const ada = await startAtHome(sim, "ada");
  // In bob's office, ada's address belongs to cyd.
  const startInOffice = (name: string, privateAddress: string) =>
    sim.simulation.addNode(name, { bootstrap: FIRST }, { nat: "office", privateAddress });
  const bob = await startInOffice("bob", "192.168.1.3:7000");
  await startInOffice("cyd", "192.168.1.2:7000");
  const options = { machine: Counter, expect: 1, maxVoters: 1, storage: "memory" } as const;
  await ada.network.groups.join("counter", options).execute({ add: 1 });
  const group = bob.network.groups.join("counter", options);
  await group.execute({ add: 1 });
  ada.pause();
  sim.simulation.breakConnections("reset", ada, relay);
  await sim.sleep(60_000);
  ada.resume();
  equal((await group.execute({ add: 1 }, { timeoutMs: 60_000 })).result, 3);
});

story(
  "relayed links move to a direct path without an election or a failed call",
  async (sim) => {
    const relay = await startRelay(sim);
    const nodes = [
      await startHidden(sim, "ada"),
      await startHidden(sim, "bob"),
      await startHidden(sim, "cyd"),
    ] as const;
    const groups = nodes.map((node) => joinCounter(node, 3));
    await groups[0]?.when.online();
    for (let i = 1; i < GROUPS; i++) groups.push(...nodes.map((node) => joinCounter(node, 3, `group ${i}`)));
    nodes[0].network.streams.produce(Ticks);
    nodes[1].network.streams.consume(Ticks);
    await sim.meets(() => groups.every(({ state }) => state === "online"), { withinMs: 20_000 });
    await sim.sleep(50_000);
    ok(linksOf(nodes[0], "carrier").length > 0);
    const terms = groups.map(({ term }) => term);
    // Only one side of each pair can dial the other.
    nodes[0].nat = undefined;
    nodes[1].nat = nodes[2].nat;
    let isMoved = false;
    const writers = groups.slice(-3).map(async (group) => {
      for (; !isMoved; await sim.sleep(100)) await group.execute({ add: 1 }, { timeoutMs: 2_000 });
    });
    for (let waitedMs = 0; waitedMs % 1_000 > 0 || metricOf(relay, "circuits") > 1; waitedMs += 20) {
      ok(waitedMs < 90_000, "links are still relayed");
      ok(
        groups.every(({ leader }) => leader !== undefined),
        "a member has lost its leader",
      );
      await sim.sleep(20);
    }
    isMoved = true;
    await Promise.all(writers);
    for (const node of nodes) equal(linksOf(node, "group").length, 2 * GROUPS);
    equal(linksOf(nodes[1], "stream")[0]?.relay, relay.peerId, "closing a stream link would lose values");
    deepEqual(
      groups.map(({ term }) => term),
      terms,
    );
  },
  { faults: { delayMs: [20, 40] } },
);

/** Starts two relays, and three voters that need them. `used` carries the link from the first group's `leader` to `peer`. */
async function startBehindTwoRelays(sim: StorySim, groupCount: number) {
  const relays = [await startRelay(sim, "r1"), await startRelay(sim, "r2")];
  const nodes = [await startHidden(sim, "ada"), await startHidden(sim, "bob"), await startHidden(sim, "cyd")];
  const groups = nodes.map((node) => joinCounter(node, 3));
  await groups[0]?.when.online();
  const leader = nodes[groups.findIndex(({ isLeader }) => isLeader)] as SimulatedNode;
  const [link] = linksOf(leader, "group");
  const [used, other] = relays[0]?.peerId === link?.relay ? relays : relays.reverse();
  for (let i = 1; i < groupCount; i++) groups.push(...nodes.map((node) => joinCounter(node, 3, `group ${i}`)));
  await sim.meets(() => groups.every(({ state }) => state === "online"), { withinMs: 20_000 });
  const peer = nodes.find(({ peerId }) => peerId === link?.peer) as SimulatedNode;
  return { nodes, groups, leader, peer, used: used as SimulatedNode, other: other as SimulatedNode };
}

function countLinksThrough(relay: SimulatedNode, nodes: readonly SimulatedNode[], protocol = "group"): number {
  return nodes.flatMap((node) => linksOf(node, protocol)).filter((link) => link.relay === relay.peerId).length;
}

for (const [which, groupCount] of [
  ["a group moves", 1],
  ["groups that share a connection move", GROUPS],
] as const) {
  story(`${which} away from a relay that has lost power`, async (sim) => {
    const { groups, used } = await startBehindTwoRelays(sim, groupCount);
    await sim.sleep(5_000 + sim.random() * 10_000);
    used.crash({ silent: true });
    await doesNotReject(Promise.all(groups.map((group) => group.execute({ add: 1 }, { timeoutMs: 5_500 }))));
  });
}

story("a call keeps its circuit through a blocked relay, while the group's links move", async (sim) => {
  const { nodes, leader, peer, used, other } = await startBehindTwoRelays(sim, 1);
  peer.network.services.serve(Double, (value) => 2 * value);
  const client = leader.network.services.connect(Double);
  await client.call(1);
  const circuits = countLinksThrough(used, nodes, "service");
  ok(circuits > 0);
  used.pause();
  const called = client.call(21, { timeoutMs: 10_000 });
  await sim.sleep(4_000);
  equal(countLinksThrough(other, nodes), 6);
  used.resume();
  equal(await called, 42);
  equal(countLinksThrough(used, nodes, "service"), circuits);
});

story("no link moves because a node was blocked or offline, or because a relay is slow", async (sim) => {
  const { nodes, groups, leader, used, other } = await startBehindTwoRelays(sim, 1);
  await sim.sleep(12_000);
  const opened = (): number => metricOf(used, "opened") + metricOf(other, "opened");
  const before = opened();
  leader.pause();
  await sim.sleep(3_000);
  leader.resume();
  await sim.sleep(5_000);
  equal(opened(), before, "after a blocked process");
  sim.cut(leader, [used, other]);
  await sim.sleep(3_000);
  sim.heal();
  await sim.sleep(5_000);
  equal(opened(), before, "after an outage of the node's network");
  // The answer to a probe would wait for seconds behind the values.
  const [ada, bob] = nodes.filter((node) => countLinksThrough(used, [node]) > 0) as [SimulatedNode, SimulatedNode];
  const Blobs = defineStream<Uint8Array>("blobs");
  const producer = ada.network.streams.produce(Blobs);
  const consumers = nodes.filter((node) => node !== ada).map(({ network }) => network.streams.consume(Blobs));
  await sim.meets(() => producer.consumers.length === 2, { withinMs: 5_000 });
  const withStreams = opened();
  sim.link(used, bob, { mbitPerSecond: 0.4, oneWay: true });
  await producer.send(new Uint8Array(200_000));
  await Promise.all(consumers.map((consumer) => consumer[Symbol.asyncIterator]().next()));
  await groups[0]?.execute({ add: 1 }, { timeoutMs: 20_000 });
  equal(opened(), withStreams, "after a slow transfer");
});

story("a group keeps its links through a blocked relay if the other relay cannot replace them", async (sim) => {
  const { groups, leader, peer, used, other } = await startBehindTwoRelays(sim, 1);
  sim.cut(peer, other);
  await sim.sleep(12_000);
  const isLinked = (): boolean =>
    linksOf(leader, "group").some((link) => link.peer === peer.peerId && link.relay === used.peerId);
  used.pause();
  for (let waitedMs = 0; waitedMs < 4_000; waitedMs += 100, await sim.sleep(100)) ok(isLinked());
  used.resume();
  await Promise.all(groups.map((group) => group.execute({ add: 1 })));
});

for (const [who, upMs, nat] of [
  ["a node behind NAT", 60_000, "bob"],
  ["a node that has just started", 0, "bob"],
  ["a node that only its neighbor reaches", 60_000, "office"],
] as const) {
  story(`${who} names its last relay when that is lost`, async (sim) => {
    const relay = await startRelay(sim, "relay");
    const ada = await sim.simulation.addNode("ada", { bootstrap: FIRST }, { nat: "office" });
    const others = [await sim.simulation.addNode("bob", { bootstrap: FIRST }, { nat }), await startAtHome(sim, "cyd")];
    await Promise.all([ada, ...others].map((node) => joinCounter(node, 3).when.online()));
    await sim.sleep(upMs);
    const reported = (): string =>
      ada.network
        .status()
        .problems.flatMap(({ code, message }) => (code === "unreachable" ? [message] : []))
        .join();
    equal(reported(), "");
    relay.crash({ silent: sim.random() < 0.5 });
    await sim.until(() => reported() !== "", { withinMs: 10_200 });
    for (let waitedMs = 0; waitedMs < (nat === "bob" && upMs > 0 ? 400_000 : 60_000); waitedMs += 10_000) {
      match(reported(), /lost its connection to its last relay, peer \w+ at 10\.0\.0\.1:7000/);
      doesNotMatch(reported(), /relay: true/);
      await sim.sleep(10_000);
    }
    await relay.restart();
    await sim.until(() => reported() === "", { withinMs: 60_000 });
  });
}

story("nodes that reach each other directly do not report the loss of their relay", async (sim) => {
  const relay = await startRelay(sim);
  const nodes = [await sim.simulation.addNode("ada"), await sim.simulation.addNode("bob")];
  await Promise.all(nodes.map((node) => joinCounter(node, 2).when.online()));
  relay.crash();
  await sim.sleep(2_000);
  for (const { network } of nodes) ok(network.status().problems.every(({ code }) => code !== "unreachable"));
});

story("nodes spread over the relays, reach each other through any, and replace a dead one", async (sim) => {
  const relays: SimulatedNode[] = [];
  for (const name of ["r1", "r2", "r3", "r4"]) relays.push(await startRelay(sim, name));
  // No node can connect to this relay, but it is reachable through the others.
  const nodes = [await startAtHome(sim, "r5", { relay: true })];
  for (const name of ["ada", "bob", "cyd", "dan", "eve"]) nodes.push(await startAtHome(sim, name));
  const named = ({ network }: SimulatedNode): readonly string[] =>
    (network.inspect().discovery as { self: { relays?: string[] } }).self.relays ?? [];
  const isCovered = (node: SimulatedNode): boolean =>
    named(node).filter((id) => relays.some(({ isUp, peerId }) => isUp && peerId === id)).length === 2;
  await sim.meets(() => nodes.every(isCovered), { withinMs: 5_000 });
  ok(new Set(nodes.flatMap(named)).size > 2);
  const callAll = async (name: string): Promise<void> => {
    const service = defineService<void, string>(name);
    const server = nodes[0]?.network.services.serve(service, () => name);
    for (const { network } of nodes) equal(await network.services.connect(service).call(), name);
    await server?.close();
  };
  await callAll("before");
  relays.find(({ peerId }) => named(nodes[0] as SimulatedNode).includes(peerId))?.crash();
  await sim.meets(() => nodes.every(isCovered), { withinMs: 5_000 });
  await callAll("after");

  // Links to other relays close once no circuit needs them.
  for (const node of nodes.slice(0, -1)) await node.close();
  const eve = nodes.at(-1) as SimulatedNode;
  const isNeeded = ({ peer }: { peer: string }): boolean =>
    named(eve).includes(peer) ||
    linksOf(eve, "discovery").some((link) => link.relay === peer || (link.peer === peer && !link.isInitiator));
  await sim.meets(() => linksOf(eve, "relay").every(isNeeded), { withinMs: 61_000 });
});

story("circuits end when the relay no longer admits one side", async (sim) => {
  const relay = await startRelay(sim, "relay", { require: { tags: "staff" }, tags: ["staff", "senior"] });
  const ada = await startAtHome(sim, "ada", { tags: ["staff", "senior"] });
  const bob = await startAtHome(sim, "bob", { tags: "staff" });
  const producer = ada.network.streams.produce(Ticks);
  bob.network.streams.consume(Ticks);
  await sim.meets(() => producer.consumers.length === 1, { withinMs: 5_000 });
  await relay.network.update({ require: { tags: "senior" } });
  await sim.meets(() => producer.consumers.length === 0 && metricOf(relay, "circuits") === 0, { withinMs: 1_000 });
  await sim.sleep(10_000);
  equal(producer.consumers.length, 0);
  await relay.network.update({ require: { tags: "staff" } });
  await sim.meets(() => producer.consumers.length === 1, { withinMs: 60_000 });
});

story("a bootstrap source behind NAT responds through the relay, until the relay drops the secret", async (sim) => {
  const [old, next] = ["the first secret of this network", "the second secret of this network"];
  const relay = await startRelay(sim, "relay", { secret: [old, next], insecure: false });
  const ada = await startAtHome(sim, "ada", { secret: [old, next], insecure: false });
  const bootstrap = [FIRST, `${ada.peerId}@192.168.1.2:7000`];
  const bob = await startAtHome(sim, "bob", { secret: old, insecure: false, bootstrap });
  await sim.meets(() => linksOf(bob, "discovery").length === 2, { withinMs: 5_000 });
  await sim.sleep(10_000);
  deepEqual(bob.network.status().problems, []);
  await relay.network.update({ secret: next });
  await sim.meets(() => bob.network.inspect().links.length === 0, { withinMs: 31_000 });
});

story("relays behind one load balancer report it, until each has its own address", async (sim) => {
  const advertise = "10.9.9.9:7000";
  let turn = 0;
  sim.dns.balance(advertise, () => `10.0.0.${1 + (turn++ % 2)}:7000`);
  const first = await startRelay(sim, "first", { advertise });
  const second = await startRelay(sim, "second", { advertise, bootstrap: FIRST });
  const problems = (): string =>
    [first, second].flatMap(({ network }) => network.status().problems.map(({ message }) => message)).join();
  await sim.sleep(6_000);
  match(problems(), /advertise the same address \(10\.9\.9\.9:7000\).*load balancer/);
  await second.network.update({ advertise: "10.0.0.2:7000" });
  await sim.until(() => !problems().includes("same address"), { withinMs: 11_000 });
});
