// Acts of the StatefulSet's controller and its autoscaler.
import { RunViolation } from "../../invariants/index.ts";
import { EXPECT } from "./plan.ts";
import { groupOf, type Pod, PROBED } from "./pods.ts";
import { FIRST, range, type Stage, shuffled } from "./stage.ts";

/** A pod with a low ordinal has its vote this long after it is ready. */
const VOTES_MS = 10_000;
const VOTERS_MAX = 5;

/** A rolling deploy joins one more group, which the probe does not name. The application uses it once the rollout has finished. */
export async function addGroup(stage: Stage): Promise<void> {
  const { simulation, random, pods, application } = stage;
  const size = random.pick([3, 3, 4, 6]);
  await pods.start(range(EXPECT, size));
  await pods.untilReady("a scale-up");
  const name = `orders-${pods.groupNames.length}`;
  pods.groupNames.push(name);
  for (const ordinal of range(0, size).toReversed()) {
    await pods.stop(ordinal);
    await pods.start([ordinal]);
    await pods.untilReady(`web-${ordinal} joined ${name}`, [PROBED]);
    await simulation.sleep(random.pick([0, 0, 3_000]));
  }
  await pods.untilReady(`the rollout of ${name}`);
  application.use(name);
  for (const pod of pods.running) await application.write(pod);
  for (const ordinal of range(EXPECT, size).toReversed()) await pods.stop(ordinal);
}

export async function returnFromZero(stage: Stage): Promise<void> {
  const { simulation, random, plan, pods } = stage;
  const size = random.pick([3, 5, 6]);
  await pods.start(range(EXPECT, size));
  await pods.untilReady("a scale-up");
  if (random.chance(1, 2)) await restartInTurn(stage, range(0, size));
  await simulation.sleep(VOTES_MS);
  await Promise.all(range(0, size).map((ordinal) => pods.stop(ordinal)));
  // Without ordinals, zones may take votes from the first pods.
  await startFromZero(stage, plan.zoneCount > 0 && !plan.hasOrdinals ? size : EXPECT);
}

/** The pods join in any order, and close seconds apart when the fleet scales to zero. */
export async function closeLate(stage: Stage): Promise<void> {
  const { simulation, random, plan, pods } = stage;
  const all = range(0, random.pick([5, 6, 7, 9]));
  if (random.chance(1, 2)) await restartInTurn(stage, FIRST);
  for (const ordinal of shuffled(random, all.slice(EXPECT))) {
    await pods.start([ordinal]);
    await simulation.sleep(random.pick([0, 1_500]));
  }
  await pods.untilReady("a scale-up");
  await simulation.sleep(VOTES_MS);
  if (plan.hasOrdinals) checkLowestVote(stage);
  const delayMsOf = random.pick([
    () => (random.chance(1, 4) ? random.between(2_000, 6_000) : 0),
    (ordinal: number) => (ordinal < EXPECT ? 0 : random.between(2_000, 6_000)),
    () => random.between(0, 8_000),
  ]);
  await Promise.all(all.map((ordinal) => simulation.sleep(delayMsOf(ordinal)).then(() => pods.stop(ordinal))));
  // Without ordinals the votes end up on any pods, so the operator starts all of them.
  await startFromZero(stage, plan.hasOrdinals ? EXPECT : all.length);
}

async function restartInTurn({ pods }: Stage, ordinals: readonly number[]): Promise<void> {
  for (const ordinal of ordinals.toReversed()) {
    await pods.stop(ordinal);
    await pods.start([ordinal]);
    await pods.untilReady("a restart");
  }
}

function checkLowestVote({ pods }: Stage): void {
  // Each later vote goes to the lowest ordinal in the zones with the fewest votes so far.
  const byOrdinal = range(0, pods.running.length).map((ordinal) => pods.get(ordinal));
  const best = byOrdinal.splice(0, EXPECT);
  const votesNextTo = ({ zone }: Pod): number => best.filter((pod) => pod.zone === zone).length;
  while (best.length < VOTERS_MAX) {
    const fewest = Math.min(...byOrdinal.map(votesNextTo));
    best.push(
      ...byOrdinal.splice(
        byOrdinal.findIndex((pod) => votesNextTo(pod) === fewest),
        1,
      ),
    );
  }
  const namesOf = (some: readonly Pod[]): string => `${some.map(({ node }) => node.name).sort()}`;
  for (const name of pods.groupNames) {
    const { members } = groupOf(pods.get(0), name);
    const voters = namesOf(
      pods.running.filter(({ node }) => members.some(({ id, role }) => id === node.peerId && role === "voter")),
    );
    if (voters === namesOf(best)) continue;
    const text = `the voters of ${name} are ${voters} after ${VOTES_MS} ms, instead of ${namesOf(best)}`;
    throw new RunViolation("lowest-ordinals-vote", text);
  }
}

/** Starts so many pods, and then scales to the minimum. */
async function startFromZero({ simulation, random, plan, pods }: Stage, size: number): Promise<void> {
  // Nothing answers for the old pods, so only `formation` keeps pods with empty volumes from forming a group.
  const early = plan.hasOrdinals ? range(9, 9 + random.pick([0, 3])) : [];
  await pods.start(early);
  await simulation.sleep(random.between(1_000, 45_000));
  await pods.start(range(0, size));
  await pods.untilReady("a return from zero");
  for (const ordinal of [...early, ...range(EXPECT, size).toReversed()]) await pods.stop(ordinal);
  // Three of five voters cannot spare a pod, which the next act may stop.
  await pods.untilOnlyRunningVote();
}
