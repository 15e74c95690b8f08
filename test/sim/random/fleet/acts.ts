// Each act starts and ends with the first three pods ready.
import { assert, type SeededRandom } from "../../../../src/env/index.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import { SimDisk } from "../../../../src/storage/index.ts";
import { RunViolation } from "../../invariants/index.ts";
import type { Application } from "./application.ts";
import { type Act, EXPECT, type FleetPlan } from "./plan.ts";
import type { Pod, Pods } from "./pods.ts";

const FIRST = range(0, EXPECT);
const SILENCE_MS_MAX = 24_000;
const LONG_SILENCE_MS_MAX = 80_000;
/** Voters that serve an old state need this long to connect to its successor, and to yield. */
const REACH_MS = 15_000;

export interface Stage {
  readonly simulation: Simulation;
  readonly random: SeededRandom;
  readonly plan: FleetPlan;
  readonly pods: Pods;
  readonly application: Application;
}

export const PLAY: Readonly<Record<Act, (stage: Stage) => Promise<void>>> = {
  "blocked-scale-up": (stage) => scaleUp(stage, blockEventLoops),
  "late-routes": (stage) => scaleUp(stage, cutOff),
  "lost-zone": loseZone,
  "rolled-back-disk": rollDiskBack,
  "from-zero": returnFromZero,
};

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, at) => from + at);
}

/** @param silence - keeps these pods from answering the others for so long */
async function scaleUp(stage: Stage, silence: typeof cutOff): Promise<void> {
  const { simulation, random, plan, pods } = stage;
  const added = range(EXPECT, EXPECT + random.pick([1, 3, 3, 4, 6]));
  const msMax = plan.hasOrdinals && random.chance(1, 2) ? LONG_SILENCE_MS_MAX : SILENCE_MS_MAX;
  const gapMs = random.pick([0, 0, 700]);
  const silent = silence(stage, pods.running, random.between(3_000, msMax));
  for (const ordinal of added) {
    await pods.start([ordinal]);
    await simulation.sleep(gapMs);
  }
  await silent;
  await pods.untilReady("a scale-up");
  for (const ordinal of added.toReversed()) await pods.stop(ordinal);
}

async function blockEventLoops({ simulation, random }: Stage, old: readonly Pod[], ms: number): Promise<void> {
  const blockMs = random.pick([500, 4_000, 12_000]);
  for (let leftMs = ms; leftMs > 0; leftMs -= blockMs) {
    for (const { node } of old) node.pause();
    simulation.faults.count("pause", old.length);
    await simulation.sleep(Math.min(blockMs, leftMs));
    for (const { node } of old) node.resume();
    await simulation.sleep(1);
  }
}

/** No other pod has a route to these. A beacon still has. */
async function cutOff({ simulation }: Stage, side: readonly Pod[], ms: number): Promise<void> {
  const addresses = side.map(({ node }) => node.address);
  const beacon = simulation.nodes.find(({ name }) => name === "beacon")?.address;
  const concerns = (from: string, to: string): boolean =>
    from !== beacon && to !== beacon && addresses.includes(from) !== addresses.includes(to);
  const fault = { kind: "cut", isBlocking: true, concerns } as const;
  simulation.networkFaults.begin(fault);
  await simulation.sleep(ms);
  simulation.networkFaults.end(fault);
}

async function loseZone(stage: Stage): Promise<void> {
  const { simulation, random, pods, application } = stage;
  const kept = random.pick(FIRST);
  const lost = FIRST.filter((ordinal) => ordinal !== kept);
  const survivor = pods.get(kept);
  const lostUs = simulation.world.nowUs;
  for (const ordinal of lost) pods.cutPower(ordinal);
  await simulation.sleep(random.between(15_000, 40_000));
  await survivor.group.recover({ acceptDataLoss: true });
  await survivor.group.sync();
  application.excuseLastWrites(survivor, lostUs - 1_000_000);
  await simulation.sleep(random.between(1_000, 10_000));
  const isCutOff = random.chance(1, 2);
  const routes = isCutOff ? cutOff(stage, [survivor], random.between(1_000, 20_000)) : undefined;
  await pods.start(lost);
  if (!isCutOff) return;
  application.exempt = lost.map((ordinal) => pods.get(ordinal));
  await routes;
  await simulation.sleep(REACH_MS);
  application.exempt = [];
}

async function rollDiskBack({ simulation, random, pods, application }: Stage): Promise<void> {
  const victim = random.pick(FIRST);
  const pod = pods.get(victim);
  const [{ disk }, store] = [pod.node, pods.storeOf(pod)];
  assert(disk instanceof SimDisk && store !== undefined, "a ready pod has a store on a simulated disk");
  const copy = disk.copy();
  await simulation.sleep(random.between(1_000, 8_000));
  await pods.stop(victim);
  // The other two must have every entry, or the rollback would destroy half of its quorum.
  await simulation.sleep(3_000);
  disk.putBack(copy);
  simulation.invariants.excuseRollback(store.member);
  simulation.faults.count("rolled-back");
  await pods.start([victim]);
  await pods.untilReady("a disk was rolled back");
  const other = random.pick(FIRST.filter((ordinal) => ordinal !== victim));
  await pods.stop(other);
  await application.write(pods.get(victim)).catch((cause) => {
    if (cause instanceof RunViolation) throw cause;
    throw new RunViolation("fleet-returns", `the restored web-${victim} cannot write without web-${other}`, cause);
  });
  await pods.start([other]);
}

async function returnFromZero({ simulation, random, plan, pods }: Stage): Promise<void> {
  const size = random.pick([3, 5, 6]);
  await pods.start(range(EXPECT, size));
  await pods.untilReady("a scale-up");
  for (const ordinal of random.chance(1, 2) ? range(0, size).toReversed() : []) {
    await pods.stop(ordinal);
    await pods.start([ordinal]);
    await pods.untilReady("a restart");
  }
  await simulation.sleep(10_000);
  await Promise.all(range(0, size).map((ordinal) => pods.stop(ordinal)));
  // Nothing answers for the old pods, so only `formation` keeps pods with empty volumes from forming a group.
  const early = plan.hasOrdinals ? range(9, 9 + random.pick([0, 3])) : [];
  await pods.start(early);
  await simulation.sleep(random.between(1_000, 45_000));
  await pods.start(FIRST);
  await pods.untilReady("a return from zero");
  for (const ordinal of early) await pods.stop(ordinal);
  // Three of five voters cannot spare a pod, which the next act may stop.
  await pods.untilOnlyRunningVote();
}
