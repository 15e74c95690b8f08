// Silent relays and the distances of voters, next to the real code of 0.9.0. It needs the git history.
import { deepEqual, equal } from "node:assert/strict";
import { hashBytes, Identity } from "../../../../src/identity/index.ts";
import { CURRENT, defineMap, releaseOf } from "../../../compat/builds/builds.ts";
import { scenario } from "../../../support/groups/nodes.ts";

const released = await releaseOf("0.9.0");
const Counts = defineMap<string, number>("counts");
const idOf = (seed: Uint8Array): string => Identity.fromSeed(seed).peerId;
/** Sorted by peer id, so that the first voter forms and leads every group. */
const SEEDS = ["a", "b", "c"].map((name) => hashBytes(name)).sort((one, other) => (idOf(one) < idOf(other) ? -1 : 1));

for (const silent of ["r1", "r2"]) {
  scenario(`links to a member on 0.9.0 stay on relays of 0.9.0, until ${silent} goes silent`, async (nodes) => {
    for (const name of ["r1", "r2"]) await nodes.start(name, { relay: true, create: released.createNode });
    const groups = [];
    for (const [at, { createNode }] of [released, CURRENT, CURRENT].entries()) {
      nodes.backlogged.add(`n${at}`);
      const network = await nodes.start(`n${at}`, { create: createNode, identitySeed: SEEDS[at] as Uint8Array });
      groups.push(network.collections.join("stock", { expect: 3 }));
    }
    await Promise.all(groups.map((group) => group.when.online({ timeoutMs: 30_000 })));
    await nodes.sleep(15_000);
    const opened = () => ["r1", "r2"].map((name) => /^mosaik_relay_opened.*/m.exec(nodes.network(name).metrics())?.[0]);
    const before = opened();
    await nodes.sleep(10_000);
    deepEqual(opened(), before, "a probe must open no circuit");
    nodes.kill(silent, { silent: true });
    const writes = groups.map(async (group) => (await group.collection(Counts).increment("a")).result);
    deepEqual((await nodes.within(5_500, Promise.all(writes), "writing")).sort(), [1, 2, 3]);
  });
}

scenario("leaders spread to voters on 0.9.0, which answer the probes of their distance", async (nodes) => {
  const members: { readonly isLeader: boolean }[][] = [];
  for (const [at, { createNode }] of [CURRENT, released, released].entries()) {
    const network = await nodes.start(`n${at}`, { create: createNode, identitySeed: SEEDS[at] as Uint8Array });
    members.push(["a", "b", "c"].map((name) => network.collections.join(name, { expect: 3 })));
  }
  const loads = (): string => members.map((groups) => groups.filter(({ isLeader }) => isLeader).length).join();
  await nodes.sleep(20_000);
  equal(loads(), "3,0,0");
  await nodes.sleep(16_000);
  equal(loads(), "1,1,1");
});
