// Silence lets no group form on disk, except in a running cluster that lacks only a few hosts.
import { doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { test } from "node:test";
import type { Network } from "../../../../src/index.ts";
import { Simulation } from "../../../../src/sim/simulation.ts";
import { Counter, type Counters, counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";
import { Fleet } from "../fleet-kit.ts";
import { areJoining, join, OLD } from "../silence-kit.ts";

const NEW = ["d", "e", "f"];
const addressOf = (place: number): string => `10.0.0.${place}:7000`;
const problemsOf = (network: Network): string => JSON.stringify(network.status().problems);
const online = (groups: readonly Counters[]): Promise<unknown> => Promise.all(groups.map(({ when }) => when.online()));
const addGroup = (nodes: Nodes, names: readonly string[], name: string, expect = 3): Counters[] =>
  names.map((node) => nodes.network(node).groups.join(name, { machine: Counter, expect }));

async function startOnDisk(fleet: Fleet, nodes: Nodes, names: readonly string[], options = {}): Promise<Counters[]> {
  const groups: Counters[] = [];
  for (const name of names) groups.push(join(await nodes.start(name, { disk: fleet.diskOf(name), ...options })));
  return groups;
}

scenario("new members wait out any partition, name the silent addresses, and their calls time out", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(OLD);
  await fleet.of("a").execute({ add: 7 });
  for (const name of NEW) {
    const joining = fleet.join([name]);
    nodes.cut([name], OLD);
    await joining;
  }
  const groups = NEW.map((name) => fleet.of(name));
  await nodes.within(42_000, rejects(fleet.of("d").execute({ add: 1 }), { code: "group-offline" }));
  await nodes.sleep(150_000);
  await nodes.within(11_500, rejects(fleet.of("d").query("value"), { code: "group-offline" }));
  ok(areJoining(groups));
  match(problemsOf(nodes.network("d")), /without an answer from 10.0.0.1:7000, 10.0.0.2.*remove it from `bootstrap`/);
  nodes.heal();
  for (const group of groups) equal(await counted(group, "strong"), 7);
});

scenario("a first start waits for one dead address, until it leaves `bootstrap`", async (nodes) => {
  await nodes.start("dead");
  nodes.kill("dead", { silent: true });
  const groups = await startOnDisk(new Fleet(nodes), nodes, OLD);
  await nodes.sleep(100_000);
  ok(areJoining(groups));
  for (const name of OLD) await nodes.network(name).update({ bootstrap: [2, 3, 4].map(addressOf) });
  await nodes.within(3_000, online(groups));
});

test("a first start names the bootstrap addresses behind NAT, and continues without them", async () => {
  const simulation = new Simulation({ seed: FIRST_SEED });
  let bootstrap = [1, 2, 3].map(addressOf);
  simulation.optionsAtStart = () => ({ bootstrap });
  await simulation.world.run(async () => {
    await simulation.addNode("relay", { relay: true });
    for (const name of ["b", "c"])
      await simulation.addNode(name, {}, { nat: name, privateAddress: "192.168.1.2:7000" });
    const groups = simulation.nodes.map(({ network }) => join(network));
    await simulation.sleep(100_000);
    ok(areJoining(groups));
    for (const { network } of simulation.nodes)
      match(problemsOf(network), /answer from 10.0.0.[23]:7000[^"]*if it is behind NAT[^"]*remove it from `bootstrap`/);
    bootstrap = [addressOf(1)];
    for (const node of simulation.nodes) await node.restart();
    await Promise.all(simulation.nodes.map(({ network }) => join(network).when.online({ timeoutMs: 15_000 })));
  });
});

for (const offsetMs of [90_000, -90_000]) {
  test(`a first start names a clock that is off by ${offsetMs} ms, and continues once it is set`, async () => {
    const simulation = new Simulation({ seed: FIRST_SEED });
    simulation.optionsAtStart = () => ({ bootstrap: [1, 2, 3].map(addressOf) });
    await simulation.world.run(async () => {
      simulation.world.node("a").jumpWallClock(offsetMs);
      const groups: Counters[] = [];
      for (const name of OLD) groups.push(join((await simulation.addNode(name)).network));
      await simulation.sleep(20_000);
      ok(areJoining(groups));
      const problems = problemsOf(simulation.node(offsetMs > 0 ? "b" : "a").network);
      match(problems, /answer from 10.0.0.[^"]*the clock there is ahead of ours: synchronize both clocks/);
      doesNotMatch(problems, /remove it from `bootstrap`/);
      simulation.world.node("a").jumpWallClock(-offsetMs);
      await Promise.all(groups.map(({ when }) => when.online({ timeoutMs: 10_000 })));
    });
  });
}

scenario("a group restarts without its first host, takes a new member, and adds groups", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.start(OLD);
  await fleet.of("a").execute({ add: 7 });
  for (const name of OLD) nodes.kill(name, { silent: name === "a" });
  await fleet.join(["b", "c", "d"]);
  equal(await counted(fleet.of("d"), "strong"), 7);
  await nodes.within(31_000, online(addGroup(nodes, ["b", "c", "d"], "first")));
  await nodes.sleep(10_000);
  await nodes.within(3_000, online(addGroup(nodes, ["b", "c", "d"], "second")));
});

scenario("a running cluster adds no group while the silent hosts could be a majority of it", async (nodes) => {
  const fleet = new Fleet(nodes);
  await fleet.grow([...OLD, "d", "e"]);
  equal(fleet.voters.count, 5);
  await addGroup(nodes, ["a", "b"], "tenant", 2)[0]?.execute({ add: 7 });
  nodes.cut(["a", "b"], ["c", "d", "e"]);
  await nodes.sleep(60_000);
  await fleet.of("c").execute({ add: 1 });
  const groups = addGroup(nodes, ["c", "d", "e"], "tenant");
  await nodes.sleep(100_000);
  ok(areJoining(groups));
  nodes.heal();
  for (const group of groups) equal(await counted(group, "strong"), 7);
});

scenario("a group in memory does not make its node part of a running cluster", async (nodes) => {
  const fleet = new Fleet(nodes);
  await nodes.start("dead");
  nodes.kill("dead", { silent: true });
  const groups = await startOnDisk(fleet, nodes, OLD);
  const options = { machine: Counter, expect: 3, storage: "memory" } as const;
  await online(OLD.map((name) => nodes.network(name).groups.join("cache", options)));
  await nodes.sleep(60_000);
  ok(areJoining(groups));
});

scenario("a first start continues once a member that vanished has provably exited", async (nodes) => {
  const fleet = new Fleet(nodes);
  const options = { bootstrap: [addressOf(1)] };
  const groups = await startOnDisk(fleet, nodes, ["a", "gone"], options);
  await nodes.sleep(2_000);
  nodes.kill("gone", { silent: true });
  await nodes.sleep(60_000);
  const members = [groups[0] as Counters, ...(await startOnDisk(fleet, nodes, ["b", "c"], options))];
  await nodes.sleep(60_000);
  ok(areJoining(members));
  await nodes.start("gone", options);
  await nodes.within(15_000, online(members));
});

scenario("hosts that have lost their disks do not wait for their previous identities", async (nodes) => {
  const options = { bootstrap: [addressOf(1)] };
  await nodes.start("beacon");
  const fleet = new Fleet(nodes);
  await online(await startOnDisk(fleet, nodes, OLD, options));
  for (const name of OLD) nodes.kill(name);
  const groups: Counters[] = [];
  for (const name of OLD) groups.push(join(await nodes.start(name, { disk: fleet.diskOf(`${name}2`), ...options })));
  await nodes.within(10_000, online(groups));
});

scenario("a node does not wait for the address that it advertises", async (nodes) => {
  const hairpin = "203.0.113.1:7000";
  nodes.wire.crash(hairpin, { silent: true });
  const fleet = new Fleet(nodes);
  const groups = [
    ...(await startOnDisk(fleet, nodes, ["a"], { bootstrap: [hairpin], advertise: [addressOf(1), hairpin] })),
    ...(await startOnDisk(fleet, nodes, ["b", "c"])),
  ];
  await nodes.within(3_000, online(groups));
});

test("a name whose IPv6 addresses are closed delays no first start", async () => {
  const simulation = new Simulation({ seed: FIRST_SEED });
  const hosts = [1, 2, 3];
  simulation.dns.name(
    "pods",
    hosts.flatMap((host) => [`10.0.0.${host}`, `fd00::${host}`]),
  );
  await simulation.world.run(async () => {
    for (const host of hosts) simulation.wire.crash(`[fd00::${host}]:7000`, { silent: true });
    const groups: Counters[] = [];
    for (const name of OLD) groups.push(join((await simulation.addNode(name, { bootstrap: "pods:7000" })).network));
    await Promise.all(groups.map(({ when }) => when.online({ timeoutMs: 3_000 })));
  });
});
