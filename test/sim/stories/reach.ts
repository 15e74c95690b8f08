import { deepEqual, equal, match, ok } from "node:assert/strict";
import { defineStream } from "../../../src/index.ts";
import type { SimNode } from "../../../src/sim/index.ts";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";

const MEMBERS = "members:7000";
const others = (node: SimNode): number => node.network.discovery.peers().length;
const host = (place: number): string => `10.0.0.${place}`;

story("members that share one name all find each other, though each has its neighbour first", async (sim) => {
  sim.dns.name("members", [4, 5, 6, 7].map(host));
  // Three addresses stay unused, so that the others are two pairs of neighbours.
  for (const name of ["x", "y", "z"]) (await sim.node(name, { bootstrap: [] })).crash();
  const nodes = await Promise.all(["ada", "bob", "cyd", "dan"].map((name) => sim.node(name, { bootstrap: MEMBERS })));
  await sim.meets(() => nodes.every((node) => others(node) === 3), { withinMs: 10_000 });
});

story("a name that leads to ourselves alone is looked up again", async (sim) => {
  sim.dns.name("members", [host(1)]);
  const ada = await sim.node("ada", { bootstrap: MEMBERS });
  await sim.sleep(90_000);
  equal(others(ada), 0);
  const bob = await sim.node("bob", { bootstrap: [] });
  sim.dns.name("members", [host(1), host(2)]);
  await sim.meets(() => others(ada) === 1 && others(bob) === 1, { withinMs: 10_000 });
});

story("a name that does not exist yet, or whose server is silent, holds up no other", async (sim) => {
  sim.dns.name("later", []);
  sim.dns.name("silent", "silent");
  const ada = await sim.node("ada", { bootstrap: ["silent:7000", "later:7000"] });
  const bob = await sim.node("bob", { bootstrap: [] });
  await sim.sleep(60_000);
  sim.dns.name("later", [host(2)]);
  await sim.meets(() => others(ada) === 1 && others(bob) === 1, { withinMs: 6_000 });
});

story("a function that tells where others are is asked again, whatever it did before", async (sim) => {
  const bob = await sim.node("bob", { bootstrap: [] });
  const answers: (() => string | readonly string[] | Promise<string>)[] = [
    () => {
      throw new Error("the cloud is down");
    },
    () => [],
    () => "no address",
    () => new Promise(() => {}),
    () => ["nobody:7000", `${bob.network.peerId}@${host(1)}:7000`],
  ];
  sim.dns.name("nobody", []);
  let asked = 0;
  const tell = () => (answers[asked++] ?? answers.at(-1))?.() ?? [];
  const ada = await sim.node("ada", { bootstrap: tell });
  const hasProblem = (): boolean => ada.network.status().problems.some(({ code }) => code === "no-bootstrap");
  await sim.meets(hasProblem, { withinMs: 20_000 });
  match(
    ada.network.status().problems[0]?.message ?? "",
    /the `bootstrap` function returned no reachable address \(.+\): fix it, or start a node at an address that it returns/,
  );
  await sim.meets(() => others(ada) === 1 && others(bob) === 1, { withinMs: 45_000 });
  equal(hasProblem(), false);
});

story("group formation waits for a name from the bootstrap function that does not resolve yet", async (sim) => {
  sim.dns.name("later", []);
  const bob = await sim.node("bob", { bootstrap: [] });
  const old = bob.network.groups.join("counter", { machine: Counter, expect: 1 });
  await old.execute({ add: 1 });
  const ada = await sim.node("ada", { bootstrap: () => [`${host(2)}:7000`, "later:7000"] });
  const group = ada.network.groups.join("counter", { machine: Counter, expect: 1 });
  await sim.sleep(20_000);
  equal(group.state, "joining");
  sim.dns.name("later", [host(1)]);
  await group.when.online();
  equal((await group.query("value")).result, 1);
});

story("a balancer that leads to ourselves first leads to the others later", async (sim) => {
  const addresses = [1, 2, 3].map((place) => `${host(place)}:7000`);
  const dials = new Map<string, number>();
  sim.dns.balance("10.1.0.1:7000", (from) => {
    const count = dials.get(from) ?? 0;
    dials.set(from, count + 1);
    return addresses[(addresses.indexOf(from) + count) % 3] ?? from;
  });
  const nodes = await Promise.all(["ada", "bob", "cyd"].map((name) => sim.node(name, { bootstrap: "10.1.0.1:7000" })));
  await sim.meets(() => nodes.every((node) => others(node) === 2), { withinMs: 10_000 });
  ok([...dials.values()].every((count) => count < 10));
});

story("two islands behind one balancer become one network", async (sim) => {
  const addresses = [1, 2, 3, 4].map((place) => `${host(place)}:7000`);
  let isSplit = true;
  // While the network is split, the load balancer leads each island to its own half.
  sim.dns.balance("10.1.0.1:7000", (from) => {
    const half = addresses.indexOf(from) < 2 ? addresses.slice(0, 2) : addresses.slice(2);
    const choice = isSplit ? half.filter((address) => address !== from) : addresses;
    return choice[Math.floor(sim.random() * choice.length)] ?? from;
  });
  const names = ["ada", "bob", "cyd", "dan"];
  const nodes = await Promise.all(names.map((name) => sim.node(name, { bootstrap: "10.1.0.1:7000" })));
  await sim.meets(() => nodes.every((node) => others(node) === 1), { withinMs: 10_000 });
  isSplit = false;
  await sim.meets(() => nodes.every((node) => others(node) === 3), { withinMs: 300_000 });
});

story("a peer whose first address is silent is reached at its second one without a wait", async (sim) => {
  sim.silence("192.168.0.1:7000");
  const ada = await sim.node("ada", { bootstrap: [], advertise: ["192.168.0.1:7000", "10.0.0.1:7000"] });
  const hub = await sim.node("hub", { bootstrap: "10.0.0.1:7000" });
  const bob = await sim.node("bob", { bootstrap: "10.0.0.2:7000" });
  await sim.meets(() => [ada, hub, bob].every((node) => others(node) === 2), { withinMs: 5_000 });
  // A stream needs a dedicated link, which uses the addresses that ada announces.
  const Ticks = defineStream("ticks");
  const producer = ada.network.streams.produce(Ticks);
  const ticks = bob.network.streams.consume(Ticks);
  await sim.meets(() => ticks.producers.length === 1, { withinMs: 1_000 });
  await producer.close();
});

story("a machine that moves is the same peer, with its vote and its consumers", async (sim) => {
  const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
  await sim.elect(bob);
  const Ticks = defineStream("ticks");
  const producer = ada.network.streams.produce(Ticks);
  const ticks = bob.network.streams.consume(Ticks);
  await sim.meets(() => ticks.producers.length === 1, { withinMs: 5_000 });
  sim.move(ada, "10.0.7.7:7000");
  await sim.meets(() => bob.network.discovery.get(ada.network.peerId)?.addresses[0] === "10.0.7.7:7000", {
    withinMs: 15_000,
  });
  await sim.meets(() => ticks.producers.length === 1 && producer.consumers.length === 1, { withinMs: 10_000 });
  // Ada's vote counts: without cyd, a majority needs both of the others.
  cyd.crash();
  deepEqual((await bob.group.execute({ add: 1 }, { timeoutMs: 20_000 })).result, 1);
});

story("a node that nobody reaches says so itself, until somebody reaches it", async (sim) => {
  let isOpen = false;
  sim.dns.balance("203.0.113.1:7000", () => (isOpen ? "10.0.0.1:7000" : "203.0.113.1:7000"));
  sim.silence("203.0.113.1:7000");
  const ada = await sim.node("ada", { bootstrap: ["10.0.0.2:7000"], advertise: ["203.0.113.1:7000"] });
  const bob = await sim.node("bob", { bootstrap: [] });
  const hints = (node: SimNode): string[] =>
    node.network
      .status()
      .problems.filter(({ code }) => code === "unreachable")
      .map(({ message }) => message);
  await sim.meets(() => others(ada) === 1 && others(bob) === 1, { withinMs: 10_000 });
  await sim.meets(() => hints(ada).length === 1, { withinMs: 30_000 });
  match(hints(ada).join(), /^no neighbour can reach this node at 203\.0\.113\.1:7000; set `advertise` on this node/);
  deepEqual(hints(bob), [], "he is reached");
  isOpen = true;
  await sim.meets(() => hints(ada).length === 0, { withinMs: 90_000 });
});

story("of several addresses, those that others reach come first in what a node tells", async (sim) => {
  sim.silence("172.17.0.1:7000");
  const advertise = ["172.17.0.1:7000", "10.0.0.1:7000"];
  const ada = await sim.node("ada", { bootstrap: [], advertise });
  const nodes = await Promise.all(["bob", "cyd"].map((name) => sim.node(name, { bootstrap: ["10.0.0.1:7000"] })));
  const told = (node: SimNode): readonly string[] => node.network.discovery.get(ada.network.peerId)?.addresses ?? [];
  await sim.meets(() => nodes.every((node) => told(node)[0] === "10.0.0.1:7000"), { withinMs: 30_000 });
  deepEqual(told(nodes[0] as SimNode), [...advertise].reverse());
  deepEqual(ada.network.status().problems, []);
});
