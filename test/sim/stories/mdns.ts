import { deepEqual, equal, ok } from "node:assert/strict";
import type { NetworkOptions } from "../../../src/index.ts";
import type { SimNode } from "../../../src/sim/index.ts";
import type { HostAndPort } from "../../../src/transport/index.ts";
import { RunViolation } from "../invariants/index.ts";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

const SECRET = "the first secret of the mdns stories";
const NEXT_SECRET = "the second secret of the mdns stories";
const MDNS: NetworkOptions = { bootstrap: "mdns", secret: SECRET };
const OUTSIDER = "10.0.0.99";
const GROUP: HostAndPort = { host: "224.0.0.251", port: 5_353 };

const others = (node: SimNode): number => node.network.discovery.peers().length;
const problems = (node: SimNode): readonly string[] => node.network.status().problems.map(({ code }) => code);
const startAll = (sim: StorySim, names: readonly string[]) => Promise.all(names.map((name) => sim.node(name, MDNS)));
const joinAlone = (node: SimNode) => node.network.groups.join("counter", { machine: Counter, expect: 1 });

/** A host on the nodes' LAN that does not know the secret. It records the packets of all other hosts. */
async function eavesdrop(sim: StorySim) {
  const { udp, world } = sim.simulation;
  const env = world.env("outsider");
  const packets: Uint8Array[] = [];
  const onPacket = (bytes: Uint8Array, from: HostAndPort): void => {
    if (from.host !== OUTSIDER) packets.push(bytes);
  };
  const socket = await udp.wire
    .of({ env, interfaces: () => [{ address: OUTSIDER, prefixBits: 24 }] })
    .open({ multicast: { group: GROUP, via: OUTSIDER }, onPacket });
  /** Sends the packets now, and then twice per second. */
  const repeat = (some: () => readonly Uint8Array[]): void => {
    for (const bytes of some()) socket.send(bytes, GROUP);
    env.after(500, () => repeat(some));
  };
  return { packets, repeat, socket };
}

/** Lists the addresses that nodes dial from now on. */
function watchDials(sim: StorySim): string[] {
  const dialed: string[] = [];
  const { wire } = sim.simulation;
  const connect = wire.connect.bind(wire);
  wire.connect = (from, address, ...rest) => {
    dialed.push(address);
    return connect(from, address, ...rest);
  };
  return dialed;
}

story("mdns: hosts with several networks meet, and use an interface that comes later", async (sim) => {
  const down = new Set(["10.0.0.3:7000"]);
  sim.simulation.udp.interfacesOf = (address) => [
    { address: "172.17.0.1", prefixBits: 16 },
    ...(down.has(address) ? [] : [{ address: address.replace(":7000", ""), prefixBits: 24 }]),
  ];
  const nodes = await startAll(sim, ["ada", "bob", "cyd"]);
  await sim.meets(() => nodes.slice(0, 2).every((node) => others(node) === 1), { withinMs: 5_000 });
  await sim.sleep(15_000);
  deepEqual(nodes.map(problems), [[], [], ["no-bootstrap"]]);
  down.clear();
  await sim.meets(() => nodes.every((node) => others(node) === 2), { withinMs: 20_000 });
  deepEqual(nodes.flatMap(problems), []);
});

for (const lossMs of [0, 1_500]) {
  story(`mdns: two nodes form only one group, with ${lossMs} ms of packet loss at the start`, async (sim) => {
    const [ada, bob] = [await sim.node("ada", MDNS), await sim.node("bob", MDNS)];
    const groups = [ada, bob].map(joinAlone);
    sim.cut(ada, bob);
    await sim.sleep(lossMs);
    sim.heal();
    await Promise.all(groups.map((group) => group.execute({ add: 1 })));
    for (const group of groups) equal((await group.query("value")).result, 2);
  });
}

story("mdns: a replay of a dead node's records and goodbyes does not block group formation", async (sim) => {
  const outsider = await eavesdrop(sim);
  const dead = await sim.node("ada", MDNS);
  await sim.sleep(500);
  await dead.network.close();
  await sim.sleep(500);
  sim.silence("10.0.0.1:7000");
  const recorded = [...outsider.packets];
  const dialed = watchDials(sim);
  const bob = await sim.node("bob", MDNS);
  const cache = bob.network.groups.join("cache", { machine: Counter, expect: 1, storage: "memory" });
  await sim.sleep(500);
  for (const bytes of recorded) outsider.socket.send(bytes, GROUP);
  // The replayed address is silent, which delays forming once.
  await sim.until(() => cache.state === "online", { withinMs: 35_000 });
  await sim.sleep(20_000);
  ok(dialed.length > 0 && dialed.length < 10, `${dialed.length} dials`);
  // On disk, the wait ends when the record expires, after two minutes.
  const group = joinAlone(bob);
  await sim.until(() => group.state === "online", { withinMs: 90_000 });
});

story("mdns: nodes that discover each other but cannot connect form no group until one crashes", async (sim) => {
  const { wire } = sim.simulation;
  const connect = wire.connect.bind(wire);
  wire.connect = (from, _address, ...rest) => connect(from, `${OUTSIDER}:7000`, ...rest);
  const [ada, bob] = [await sim.node("ada", MDNS), await sim.node("bob", MDNS)];
  const [group, other] = [joinAlone(ada), joinAlone(bob)];
  await sim.sleep(30_000);
  if (group.state === "online" && other.state === "online")
    throw new RunViolation("one-history", "two nodes that hear each other each formed the group");
  ok([ada, bob].every((node) => problems(node).includes("no-bootstrap")));
  bob.crash();
  await sim.until(() => group.state === "online", { withinMs: 12_000 });
  ok(!problems(ada).includes("no-bootstrap"));
});

story("mdns: a host that replays and damages packets is never dialed, and the nodes meet", async (sim) => {
  const outsider = await eavesdrop(sim);
  const dialed = watchDials(sim);
  const anyOf = (length: number): number => Math.floor(sim.random() * length);
  const damaged = (bytes: Uint8Array): Uint8Array => {
    const at = anyOf(bytes.length);
    return bytes.map((byte, place) => (place === at ? anyOf(256) : byte));
  };
  /** Puts the outsider's address into the A record. */
  const redirected = (bytes: Uint8Array): Uint8Array => {
    const at = Buffer.from(bytes).indexOf(Uint8Array.of(0, 4, 10, 0, 0)) + 5;
    return bytes.map((byte, place) => (at > 5 && place === at ? 99 : byte));
  };
  outsider.repeat(() =>
    outsider.packets
      .slice(0, 6)
      .flatMap((bytes) => [bytes, redirected(bytes), damaged(bytes), bytes.slice(0, anyOf(bytes.length))]),
  );
  const ada = await sim.node("ada", MDNS);
  await sim.sleep(4_000);
  const nodes = [ada, await sim.node("bob", MDNS)];
  await sim.meets(() => nodes.every((node) => others(node) === 1), { withinMs: 5_000 });
  await sim.sleep(5_000);
  const strange = dialed.find((address) => !["10.0.0.1:7000", "10.0.0.2:7000"].includes(address));
  if (strange !== undefined) throw new RunViolation("peers-meet", `a forged record made a node dial ${strange}`);
  ok(dialed.length < 10, `${dialed.length} dials`);
  deepEqual(nodes.flatMap(problems), []);
});

story("mdns: nodes meet at each step of a secret rotation, and a retired secret finds nobody", async (sim) => {
  const ada = await sim.node("ada", MDNS);
  const bob = await sim.node("bob", { bootstrap: "mdns", secret: NEXT_SECRET });
  const dialed = watchDials(sim);
  await sim.sleep(6_000);
  deepEqual(dialed, []);
  await ada.network.update({ secret: [SECRET, NEXT_SECRET] });
  await sim.meets(() => others(ada) === 1 && others(bob) === 1, { withinMs: 2_000 });
  const cyd = await sim.node("cyd", MDNS);
  await sim.meets(() => others(cyd) > 0, { withinMs: 2_000 });
  cyd.crash();
  await ada.network.update({ secret: NEXT_SECRET });
  const dan = await sim.node("dan", MDNS);
  const group = joinAlone(dan);
  await sim.until(() => group.state === "online", { withinMs: 5_000 });
  equal(others(dan), 0);
});

story("mdns: an update starts and stops the search", async (sim) => {
  const outsider = await eavesdrop(sim);
  const ada = await sim.node("ada", { secret: SECRET, bootstrap: [] });
  await sim.sleep(6_000);
  equal(outsider.packets.length, 0);
  const bob = await sim.node("bob", MDNS);
  await ada.network.update({ bootstrap: "mdns" });
  await sim.meets(() => others(ada) === 1 && others(bob) === 1, { withinMs: 2_000 });
  for (const node of [ada, bob]) await node.network.update({ bootstrap: [] });
  await sim.sleep(100);
  outsider.packets.length = 0;
  await sim.sleep(20_000);
  equal(outsider.packets.length, 0);
  const cyd = await sim.node("cyd", MDNS);
  await sim.sleep(6_000);
  deepEqual([ada, bob, cyd].map(others), [1, 1, 0]);
});

story("mdns: nodes that started in a partition meet when it heals", async (sim) => {
  const [ada, bob] = [await sim.node("ada", MDNS), await sim.node("bob", MDNS)];
  sim.cut(ada, bob);
  await sim.sleep(30_000);
  equal(others(ada), 0);
  sim.heal();
  // The gap between queries has grown to about the length of the partition.
  await sim.meets(() => others(ada) === 1 && others(bob) === 1, { withinMs: 40_000 });
});

story("mdns: a node that is blocked at its start, and then loses packets, still finds the group", async (sim) => {
  const ada = await sim.node("ada", MDNS);
  await joinAlone(ada).execute({ add: 1 });
  const bob = await sim.node("bob", MDNS);
  const group = joinAlone(bob);
  await sim.sleep(5);
  bob.pause();
  sim.cut(ada, bob);
  await sim.sleep(3_200);
  bob.resume();
  await sim.sleep(1_500);
  sim.heal();
  await group.execute({ add: 1 });
  equal((await group.query("value")).result, 2);
});
