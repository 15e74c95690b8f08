import { equal, ok } from "node:assert/strict";
import type { GroupTuning } from "../../../../src/groups/index.ts";
import { type Counters, counted, type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { asleep, joinLedBy, NAMES, startAll, untilAsleep } from "../hibernation-kit.ts";

/** Forms an in-memory group that holds a 5, and leaves it idle. @returns its only voter and its learner */
async function idlePair(nodes: Nodes, tuning: GroupTuning): Promise<[Counters, Counters]> {
  const [voter] = (await nodes.online(["ada"], { expect: 1, tuning })) as [Counters];
  await voter.execute({ add: 5 });
  const [learner] = (await nodes.online(["bob"], { expect: 1, tuning })) as [Counters];
  await nodes.sleep(14_500 - nodes.nowMs());
  return [voter, learner];
}

scenario("an idle sole voter hands its state to the learner when it closes", async (nodes) => {
  // The learner is ready only if the time for which the voter slept counts.
  const [, learner] = await idlePair(nodes, { promoteAfterMs: 10_000 });
  await nodes.within(500, nodes.network("ada").close());
  equal(await counted(learner, "strong"), 5);
});

scenario("an idle sole voter can leave", async (nodes) => {
  const [voter, learner] = await idlePair(nodes, {});
  await nodes.within(500, voter.leave());
  equal(await counted(learner, "strong"), 5);
});

scenario("an idle learner keeps the last copy for all of `removeDeadAfterMs` after its leader dies", async (nodes) => {
  const [, learner] = await idlePair(nodes, { removeDeadAfterMs: 4_000 });
  nodes.kill("ada");
  // Another peer at the same address proves that the voter has exited.
  await nodes.start("ada");
  await nodes.sleep(3_800);
  equal(learner.position, 1);
});

scenario("a voter that was frozen counts as connected within a second of its return", async (nodes) => {
  await startAll(nodes);
  const leader = (await joinLedBy(nodes, "jobs", "ada")).get("ada") as Counters;
  await nodes.sleep(7_000);
  nodes.world.node("bob").pause();
  await nodes.sleep(4_500);
  equal(leader.votersConnected, 2);
  nodes.world.node("bob").resume();
  await nodes.sleep(1_200);
  equal(leader.votersConnected, 3);
});

scenario("a leader that stalls just before it would hibernate ends its work within its lease", async (nodes) => {
  nodes.slownessUs = 5_000;
  await startAll(nodes);
  const leader = (await joinLedBy(nodes, "jobs", "ada")).get("ada") as Counters;
  let abortedMs = Number.POSITIVE_INFINITY;
  void leader.whileLeader(async ({ signal }) => {
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    abortedMs = Math.min(abortedMs, nodes.nowMs());
  });
  await untilAsleep(nodes, 1);
  // Heartbeats leave at multiples of 150 ms. The same timing of a read gives the same delay until hibernation.
  const read = async (): Promise<number> => {
    await nodes.sleep(150 - (nodes.nowMs() % 150));
    const startMs = nodes.nowMs();
    await counted(leader, "strong");
    return startMs;
  };
  const firstMs = await read();
  await nodes.sleep(2_900);
  while (asleep(nodes, "ada") === 0) await nodes.sleep(5);
  const delayMs = 150 * Math.floor((nodes.nowMs() - firstMs) / 150);
  const heartbeatMs = (await read()) + delayMs;
  await nodes.sleep(heartbeatMs + 5 - nodes.nowMs());
  equal(asleep(nodes, "ada"), 0);
  nodes.world.node("ada").pause();
  await nodes.sleep(900);
  nodes.world.node("ada").resume();
  await nodes.sleep(1);
  nodes.cut(["ada"], NAMES.slice(1));
  await nodes.sleep(600);
  ok(abortedMs - heartbeatMs <= 1_000, `aborted after ${abortedMs - heartbeatMs} ms`);
  nodes.heal();
});
