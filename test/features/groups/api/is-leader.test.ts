import { deepEqual, equal, ok } from "node:assert/strict";
import { type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"];

/** Starts three voters, of which ada leads. */
async function ledByAda(nodes: Nodes): Promise<[Counters, ...Counters[]]> {
  const [ada, ...others] = (await nodes.online(NAMES)) as [Counters, ...Counters[]];
  await ada.transferLeadership(nodes.network("ada").peerId);
  await ada.execute({ add: 1 });
  return [ada, ...others];
}

for (const [kind, idleMs] of [
  ["busy", 0],
  ["hibernating", 20_000],
] as const) {
  scenario(`the paused leader of a ${kind} group stops being the leader before its successor starts`, async (nodes) => {
    const [ada, ...others] = await ledByAda(nodes);
    await nodes.sleep(idleMs);
    equal(ada.isLeader, true);
    nodes.world.node("ada").pause();
    await nodes.within(10_000, Promise.race(others.map((group) => group.when.isLeader())));
    const wasLeader = ada.isLeader;
    nodes.world.node("ada").resume();
    equal(wasLeader, false);
  });
}

scenario("`when.isLeader` waits until a majority confirms a leader whose processes were all paused", async (nodes) => {
  const [ada] = await ledByAda(nodes);
  await nodes.sleep(20_000);
  for (const name of NAMES) nodes.world.node(name).pause();
  await nodes.sleep(5_000);
  const wasLeader = ada.isLeader;
  const confirmed = ada.when.isLeader().then(() => ada.isLeader);
  for (const name of NAMES) nodes.world.node(name).resume();
  deepEqual([wasLeader, await nodes.within(1_000, confirmed)], [false, true]);
});

for (const cause of ["a failover", "a transfer"]) {
  scenario(`after ${cause}, a node is the leader as soon as it is elected`, async (nodes) => {
    const [ada, ...others] = await ledByAda(nodes);
    nodes.slownessUs = 50_000;
    const elected = others.map(async (group, at) => {
      await group.when.leaderIs(nodes.network(NAMES[at + 1] as string).peerId);
      return group.isLeader;
    });
    if (cause === "a failover") nodes.kill("ada", { silent: true });
    else await ada.transferLeadership();
    equal(await nodes.within(10_000, Promise.any(elected)), true);
  });
}

scenario(
  "a sole voter is the leader through a pause, while its group grows, and while that hibernates",
  async (nodes) => {
    const [ada] = (await nodes.online(["ada"])) as [Counters];
    await ada.execute({ add: 1 });
    nodes.world.node("ada").pause();
    await nodes.sleep(5_000);
    const wasLeader = ada.isLeader;
    nodes.world.node("ada").resume();
    ok(wasLeader);
    await nodes.sleep(20_000);
    nodes.slownessUs = 20_000;
    await nodes.join(["bob", "cyd"], { expect: 3 });
    for (const endMs = nodes.nowMs() + 20_000; nodes.nowMs() < endMs; await nodes.sleep(10))
      ok(ada.isLeader, `at ${nodes.nowMs()} ms, with ${ada.voters} voters`);
    equal(ada.voters, 3);
  },
);
