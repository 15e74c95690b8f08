// Twice `expect` members could form two incarnations that share no store.
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import type { Sim, SimNode } from "../../../../src/sim/index.ts";
import { Counter, scenario } from "../../../support/groups/nodes.ts";
import { simulate } from "../../../support/simulate.ts";
import { join } from "../silence-kit.ts";

const addressesOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `10.0.0.${at + 1}:7000`);

interface Fleet {
  /** The members in each of two data centers. */
  readonly each: number;
  readonly bootstrap: readonly string[];
  readonly hasBeacon?: boolean;
  /** The members join as soon as their node has started, and not once all nodes know each other. */
  readonly isCold?: boolean;
}

/** All members join at the same moment, and each adds 1. */
async function joinTogether(sim: Sim, { each, bootstrap, hasBeacon, isCold }: Fleet): Promise<void> {
  const beacons = hasBeacon === true ? [await sim.node("beacon", { bootstrap })] : [];
  const nodes: SimNode[] = [];
  for (let at = 0; at < 2 * each; at++) nodes.push(await sim.node(`node-${at}`, { bootstrap }));
  const [east, west] = [0, 1].map((side) => nodes.filter((_, at) => at % 2 === side));
  sim.link([...beacons, ...(east ?? [])], west ?? [], { delayMs: 50 });
  if (isCold !== true) await sim.sleep(5_000);
  const groups = nodes.map(({ network }) => network.groups.join("counter", { machine: Counter, expect: 3 }));
  const sums = await Promise.all(groups.map(async (group) => (await group.execute({ add: 1 })).result));
  deepEqual(
    sums.sort((a, b) => a - b),
    nodes.map((_, at) => at + 1),
  );
}

const FLEETS: readonly (readonly [string, Fleet])[] = [
  ["six that list each other", { each: 3, bootstrap: addressesOf(6) }],
  ["six that list each other and have just started", { each: 3, bootstrap: addressesOf(6), isCold: true }],
  ["eight that list the first three", { each: 4, bootstrap: addressesOf(3) }],
  ["six that list only a beacon", { each: 3, bootstrap: addressesOf(1), hasBeacon: true }],
];

for (const [title, fleet] of FLEETS) {
  test(`members in two data centers form one group: ${title}`, async () => {
    await simulate((sim) => joinTogether(sim, fleet), { seeds: 1 });
  });
}

scenario("connected members form one group although their statuses are late", async (nodes) => {
  const [east, west] = [[..."abc"], [..."def"]];
  const names = [...east, ...west];
  // The beacon of each side knows all members. A silent address holds back each member until it is removed.
  nodes.wire.crash("10.0.0.99:7000", { silent: true });
  const [eastBeacon, westBeacon] = addressesOf(2) as [string, string];
  for (const name of ["east", "west"]) await nodes.start(name);
  const beaconOf = (name: string): string => (east.includes(name) ? eastBeacon : westBeacon);
  for (const name of names) await nodes.start(name, { bootstrap: [beaconOf(name), "10.0.0.99:7000"] });
  const groups = names.map((name) => join(nodes.network(name)));
  await nodes.sleep(3_000);
  nodes.cut(east, west);
  for (const name of names) await nodes.network(name).update({ bootstrap: beaconOf(name) });
  const sums = groups.map(async (group) => (await group.execute({ add: 1 }, { timeoutMs: 60_000 })).result);
  await nodes.sleep(6_000);
  equal(groups.filter(({ voters }) => voters === 3).length, 6);
  nodes.heal();
  deepEqual((await Promise.all(sums)).sort(), [1, 2, 3, 4, 5, 6]);
});

scenario("a host that has just died delays a new group by two seconds", async (nodes) => {
  const bootstrap = addressesOf(4);
  for (const name of "abcd") await nodes.start(name, { bootstrap });
  await nodes.sleep(5_000);
  nodes.kill("d", { silent: true });
  const groups = [..."abc"].map((name) => join(nodes.network(name)));
  await nodes.within(2_200, Promise.all(groups.map((group) => group.when.online())));
});

scenario("a host that has just refused its connections delays nothing", async (nodes) => {
  const bootstrap = addressesOf(4);
  for (const name of "abcd") await nodes.start(name, { bootstrap });
  await nodes.sleep(5_000);
  nodes.kill("d");
  const groups = [..."abc"].map((name) => join(nodes.network(name)));
  await nodes.within(200, Promise.all(groups.map((group) => group.when.online())));
});
