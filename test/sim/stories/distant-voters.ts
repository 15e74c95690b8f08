import { deepEqual, equal, ok } from "node:assert/strict";
import type { SimulatedNode } from "../../../src/sim/simulation.ts";
import { inspectGroup } from "./busy-nodes.ts";
import { Counter } from "./cast.ts";
import { story } from "./story.ts";
import type { StorySim } from "./story-sim.ts";

/** Long enough for connections to count as stable, for all measurements, and for all transfers. */
const SPREAD_MS = 50_000;
const GROUPS = ["sessions", "jobs", "limits"];

/** Starts voters, of which the first leads every group, although the application has not chosen it. */
async function startVoters(sim: StorySim, count: number, groups: readonly string[]): Promise<SimulatedNode[]> {
  const nodes: SimulatedNode[] = [];
  for (let i = 0; i < count; i++) nodes.push(await sim.simulation.addNode(`n${i}`));
  await sim.sleep(1_000);
  for (const node of nodes) for (const name of groups) node.join(name, { machine: Counter, expect: count });
  await Promise.all(nodes.flatMap((node) => groups.map((name) => node.group(name).when.online())));
  nodes.sort((one, other) => (one.peerId < other.peerId ? -1 : 1));
  equal(loadsOf(nodes, groups)[0], groups.length);
  return nodes;
}

function loadsOf(nodes: readonly SimulatedNode[], groups: readonly string[] = GROUPS): number[] {
  return nodes.map((node) => groups.filter((name) => node.group(name).isLeader).length);
}

type Three = [SimulatedNode, SimulatedNode, SimulatedNode];

story("leaders spread to a near voter, but not to a distant one, and the groups come to rest", async (sim) => {
  const nodes = await startVoters(sim, 3, GROUPS);
  const [ada, bob, far] = nodes as Three;
  await sim.sleep(2_000);
  sim.link(far, [ada, bob], { delayMs: 10 });
  await sim.sleep(SPREAD_MS);
  const [adaLeads = 0, bobLeads = 0, farLeads] = loadsOf(nodes);
  deepEqual([Math.min(adaLeads, bobLeads), farLeads], [1, 0]);
  for (let second = 0; second < 40; second++, await sim.sleep(1_000)) {
    for (const name of GROUPS) equal(inspectGroup(ada, name)?.isHibernating, true, `${name} is awake`);
  }
});

story("leaders spread to a voter that was busy when it was first measured", async (sim) => {
  const nodes = await startVoters(sim, 3, GROUPS);
  const [ada, bob, busy] = nodes as Three;
  sim.link(busy, [ada, bob], { delayMs: 20 });
  await sim.sleep(32_000);
  equal(loadsOf(nodes)[2], 0);
  sim.link(busy, [ada, bob], {});
  await sim.until(() => loadsOf(nodes).join() === "1,1,1", { withinMs: 10_000 });
});

/** Five voters, of which only `near` shares the leader's site. The leader has measured them all. */
async function startTwoSites(sim: StorySim) {
  const nodes = await startVoters(sim, 5, ["jobs"]);
  const [near, leader] = nodes.splice(-2) as [SimulatedNode, SimulatedNode];
  sim.link([leader, near], nodes, { delayMs: 40 });
  await leader.group("jobs").transferLeadership(leader.peerId);
  await sim.sleep(2_000);
  return { leader, near, far: nodes };
}

story("a leader hands over to the near voter, even if the distant ones are an entry ahead", async (sim) => {
  const { leader, near } = await startTwoSites(sim);
  near.disk.stick();
  await leader.group("jobs").execute({ add: 1 });
  const transferred = leader.group("jobs").transferLeadership();
  await sim.sleep(20);
  near.disk.unstick();
  await transferred;
  await sim.sleep(2_000);
  ok(near.group("jobs").isLeader);
  await near.close();
  await sim.sleep(500);
  ok(leader.group("jobs").isLeader, "after a graceful shutdown");
});

story("a leader hands over to a distant voter if the near one stays behind", async (sim) => {
  const { leader, near, far } = await startTwoSites(sim);
  near.disk.stick();
  await leader.group("jobs").execute({ add: 1 });
  await sim.sleep(2_000);
  await leader.group("jobs").transferLeadership(undefined, { timeoutMs: 900 });
  await sim.sleep(300);
  ok(far.some((node) => node.group("jobs").isLeader));
  near.disk.unstick();
});
