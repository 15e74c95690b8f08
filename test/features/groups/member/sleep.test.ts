import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"] as const;

interface Member {
  readonly name: string;
  readonly group: Counters;
}

/** Forms a group of three, and waits until it is asleep. @returns the leader first */
async function sleepingGroup(nodes: Nodes): Promise<[Member, Member, Member]> {
  const groups = await nodes.online(NAMES);
  await nodes.sleep(8_000);
  const members = groups.map((group, i) => ({ name: NAMES[i] as string, group }));
  return members.sort((a, b) => Number(b.group.isLeader) - Number(a.group.isLeader)) as [Member, Member, Member];
}

/** The functions that set discovery's timers, which fire at random times. */
const DISCOVERY = /#runPeriodically|#spendBudget|#flushWithin|#startWaitingDialBacks|scheduleProbe/;

/**
 * Records the moments at which a timer wakes a node. Call it before the nodes start, so that it sees every timer.
 * @returns a function that waits 20 seconds, and then has each node's wake-ups per minute, by name. Those for discovery are summed up under "discovery"
 */
function watchWakeUps(nodes: Nodes): () => Promise<(name: string) => number> {
  const { world } = nodes;
  const schedule = world.schedule;
  const moments = new Set<string>();
  world.schedule = (delayUs, node, label, run) => {
    // Shorter delays are those of the network.
    if (label !== "timer" || delayUs < 1_000) return schedule.call(world, delayUs, node, label, run);
    const owner = DISCOVERY.test(new Error().stack ?? "") ? `discovery ${node.name}` : node.name;
    return schedule.call(world, delayUs, node, label, () => {
      moments.add(`${owner} ${world.nowUs}`);
      run();
    });
  };
  return async () => {
    moments.clear();
    await nodes.sleep(20_000);
    const sample = [...moments];
    return (name) => 3 * sample.filter((moment) => moment.startsWith(name)).length;
  };
}

/** Runs `whileLeader` until its first abort. @returns the time of the abort */
function abortOfWork(nodes: Nodes, group: Counters): Promise<number> {
  return new Promise((resolve) => {
    void group.whileLeader(async ({ signal }) => {
      await new Promise((aborted) => signal.addEventListener("abort", aborted));
      resolve(nodes.nowMs());
    });
  });
}

scenario(
  "an idle leader wakes for its heartbeats, also in `whileLeader`, and a follower's group never",
  async (nodes) => {
    const wakeUpsPerMinute = watchWakeUps(nodes);
    const [leader, follower] = await sleepingGroup(nodes);
    const idle = await wakeUpsPerMinute();
    void abortOfWork(nodes, leader.group);
    const working = await wakeUpsPerMinute();
    const counts = [idle(follower.name), idle(leader.name), working(leader.name)] as const;
    const discovery = (idle("discovery") + working("discovery")) / 2 / NAMES.length;
    // A minute has 400 heartbeats. The node's routine checks and keep-alives share one wake-up a second.
    ok(counts[0] <= 60 && counts[1] <= 450 && counts[2] <= 450, counts.join());
    ok(discovery <= 50, `discovery wakes a node ${discovery} times a minute`);
  },
);

scenario("`whileLeader` is aborted one tick before the lease of a sleeping leader ends", async (nodes) => {
  const [leader, ...followers] = await sleepingGroup(nodes);
  const aborted = abortOfWork(nodes, leader.group);
  // Heartbeats leave at multiples of their interval.
  const heartbeatMs = (Math.floor(nodes.nowMs() / 150) + 2) * 150;
  await nodes.sleep(heartbeatMs + 50 - nodes.nowMs());
  nodes.cut(
    [leader.name],
    followers.map(({ name }) => name),
  );
  const afterMs = (await nodes.within(2_000, aborted)) - heartbeatMs;
  ok(afterMs >= 975 && afterMs <= 977, `aborted after ${afterMs} ms`);
});

scenario("`whileLeader` is aborted as soon as a frozen leader resumes", async (nodes) => {
  const [leader] = await sleepingGroup(nodes);
  const aborted = abortOfWork(nodes, leader.group);
  await nodes.sleep(500);
  nodes.deafen([leader.name], NAMES);
  nodes.world.node(leader.name).pause();
  await nodes.sleep(1_500);
  nodes.world.node(leader.name).resume();
  await nodes.within(1, aborted);
});

scenario("a pause of all sleeping members causes no election", async (nodes) => {
  const members = await sleepingGroup(nodes);
  const { term, leader } = members[0].group;
  const seen = new Set<string>();
  for (const name of NAMES) nodes.world.node(name).pause();
  await nodes.sleep(6_000);
  for (const { name } of [...members].reverse()) {
    nodes.world.node(name).resume();
    await nodes.sleep(100);
    for (const { group } of members) seen.add(`${group.term} ${group.leader}`);
  }
  await nodes.sleep(3_000);
  deepEqual([...seen], [`${term} ${leader}`]);
  equal(members[0].group.term, term);
});

scenario("a sole member that sleeps for seconds keeps the deadline of a call", async (nodes) => {
  const [group] = (await nodes.online(["ada"])) as [Counters];
  await nodes.sleep(11_000);
  const startMs = nodes.nowMs();
  await rejects(group.query("value", { consistency: { atLeast: 99 }, timeoutMs: 200 }));
  const tookMs = nodes.nowMs() - startMs;
  ok(tookMs >= 200 && tookMs <= 226, `failed after ${tookMs} ms`);
});

scenario("followers do not charge their sleep to the random delay that keeps their campaigns apart", async (nodes) => {
  for (const name of NAMES) await nodes.start(name);
  const groups = Array.from({ length: 12 }, (_, i) =>
    NAMES.map((name) => nodes.network(name).groups.join(`group-${i}`, { expect: 3 })),
  );
  await Promise.all(groups.flat().map((group) => group.when.online()));
  // The leader dies just before its next heartbeat.
  await nodes.sleep(2_400 + 140 - (nodes.nowMs() % 150));
  const led = NAMES.map((_, at) => groups.filter((members) => members[at]?.isLeader === true));
  const lost = led.reduce((most, some) => (some.length > most.length ? some : most));
  const at = led.indexOf(lost);
  nodes.kill(NAMES[at] as string);
  await nodes.sleep(300);
  const elected = lost.filter((members) => members.some((group, i) => i !== at && group.isLeader));
  ok(elected.length * 2 >= lost.length, `${elected.length} of ${lost.length} groups have a new leader`);
});
