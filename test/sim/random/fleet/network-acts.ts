// Acts in which pods cannot reach each other.
import { EXPECT } from "./plan.ts";
import type { Pod } from "./pods.ts";
import { FIRST, range, type Stage } from "./stage.ts";

const SILENCE_MS_MAX = 24_000;
const LONG_SILENCE_MS_MAX = 80_000;
/** Voters that serve an old state need this long to connect to its successor, and to yield. */
const REACH_MS = 15_000;

/** @param silence - keeps these pods from answering the others for so long */
export async function scaleUp(stage: Stage, silence: typeof cutOff): Promise<void> {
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

export async function blockEventLoops({ simulation, random }: Stage, old: readonly Pod[], ms: number): Promise<void> {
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
export async function cutOff({ simulation }: Stage, side: readonly Pod[], ms: number): Promise<void> {
  const addresses = side.map(({ node }) => node.address);
  const beacon = simulation.nodes.find(({ name }) => name === "beacon")?.address;
  const concerns = (from: string, to: string): boolean =>
    from !== beacon && to !== beacon && addresses.includes(from) !== addresses.includes(to);
  const fault = { kind: "cut", isBlocking: true, concerns } as const;
  simulation.networkFaults.begin(fault);
  await simulation.sleep(ms);
  simulation.networkFaults.end(fault);
}

export async function loseZone(stage: Stage): Promise<void> {
  const { simulation, random, pods, application } = stage;
  const kept = random.pick(FIRST);
  const lost = FIRST.filter((ordinal) => ordinal !== kept);
  const survivor = pods.get(kept);
  const lostUs = simulation.world.nowUs;
  for (const ordinal of lost) pods.cutPower(ordinal);
  await simulation.sleep(random.between(15_000, 40_000));
  for (const group of survivor.groups) await application.recover(group, lostUs);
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
