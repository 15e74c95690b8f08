import { isRunning, namesOf, type Pod, shuffled } from "./fleet.ts";
import { PODS_MAX } from "./plan.ts";
import type { ScalingStage } from "./stage.ts";

/** The group has this long to move the votes of processes that are gone. */
export const RECOVERY_MS = 120_000;
/** Longer than the default `removeDeadAfterMs`. */
export const OUTAGE_MS = 40_000;

/** Closes within this time count as together. */
export function drawSpreadMs({ random }: ScalingStage): number {
  return random.pick([0, 0, 20, 900]);
}

export async function scaleUp({ simulation, random, plan, fleet, load }: ScalingStage): Promise<void> {
  const size = random.chance(1, 4) ? PODS_MAX : plan.floor + random.between(1, 4);
  await load.writeDuring("a scale-up", () => fleet.growTo(size, random.pick([0, 0, 700])));
  simulation.faults.count("scale-up");
}

/** Grows the fleet and shrinks it to the floor. Two minutes later, it must survive a rolling restart. */
export async function scaleDown(stage: ScalingStage): Promise<void> {
  const { simulation, random, plan, fleet, load } = stage;
  await scaleUp(stage);
  if (fleet.servers.length <= 6 && random.chance(1, 3)) await restartInTurn(stage);
  await simulation.sleep(random.pick([0, 3_000]));
  await moveLeader(stage);
  const victims = pickVictims(stage);
  if (random.chance(1, 3)) await killDownToFloor(stage, victims);
  else {
    await load.addJobs();
    await load.writeDuring("a scale-down", () => closeSome(stage, victims.slice(0, -plan.floor)));
    await load.write(victims.at(-1) as Pod, "right after a scale-down");
  }
  await simulation.sleep(RECOVERY_MS);
  await load.checkJobs();
  await restartInTurn(stage);
  checkNothingLeft(stage);
  simulation.faults.count("scale-down");
}

/** Closes the pods together, one after the other, or at intervals that let their closes overlap. */
async function closeSome(stage: ScalingStage, pods: readonly Pod[]): Promise<void> {
  const { random, fleet } = stage;
  const way = random.pick(["together", "together", "in turn", "overlapping"] as const);
  stage.simulation.trace.add("sim", `${namesOf(pods)} close ${way}`);
  if (way === "in turn") return closeInTurn(stage, pods);
  await fleet.closeWithin(pods, way === "together" ? drawSpreadMs(stage) : pods.length * random.between(300, 1_500));
}

export async function closeInTurn({ simulation, random, fleet }: ScalingStage, pods: readonly Pod[]): Promise<void> {
  const gapMs = random.pick([0, 0, 1_500]);
  for (const pod of pods) {
    await fleet.close(pod);
    if (gapMs > 0) await simulation.sleep(gapMs);
  }
}

/** All servers, in the order in which they are stopped. Often the leader and the other voters come first. */
function pickVictims({ random, fleet }: ScalingStage): readonly Pod[] {
  const { servers, voters } = fleet;
  if (random.chance(1, 4)) return servers.toReversed();
  const pods = shuffled(random, servers);
  const rank = (pod: Pod): number => Number(voters.includes(pod)) + Number(pod.group.isLeader);
  return random.chance(1, 2) ? pods : pods.sort((one, two) => rank(two) - rank(one));
}

/** Kills the first victims that a quorum can spare, together or one by one. */
async function killDownToFloor(stage: ScalingStage, victims: readonly Pod[]): Promise<void> {
  const { simulation, random, plan, fleet } = stage;
  const gapMsMax = random.pick([0, 0, 3_000, OUTAGE_MS]);
  const next = (): Pod | undefined => victims.find((pod) => isRunning(pod) && fleet.canSpare(pod));
  while (fleet.servers.length > plan.floor) {
    await fleet.expect("survives-scaling", "the dead voters must lose their votes", () => next() !== undefined);
    const pod = next();
    if (pod !== undefined) fleet.kill(pod, random.chance(1, 2));
    if (gapMsMax > 0) await simulation.sleep(random.between(1, gapMsMax));
  }
}

export async function moveLeader({ random, fleet }: ScalingStage): Promise<void> {
  await fleet.settle();
  const { group, node } = random.pick(fleet.voters);
  if (!group.isLeader) await group.transferLeadership(node.peerId);
}

/** A rolling restart that waits only for `ready`. Each step must start with as many voters as the first, and no write may fail. */
export async function restartInTurn({ simulation, random, fleet, load }: ScalingStage): Promise<void> {
  // An even number of voters above the floor may drop by one.
  const votes = Math.min(fleet.voters.filter(isRunning).length, fleet.votesToFill);
  if (random.chance(1, 2)) await load.addJobs();
  await load.writeDuring("a rolling restart", async () => {
    for (const pod of shuffled(random, fleet.servers)) {
      await fleet.close(pod);
      await simulation.sleep(random.pick([1, 300, 3_000]));
      await load.write(random.pick(fleet.servers), `while only ${pod.name} restarted`);
      await fleet.restart(pod);
      await fleet.untilReady([pod]);
      if (!fleet.configurations.some((voters) => voters.filter(isRunning).length >= votes))
        throw fleet.violation("ready-with-votes", `${pod.name} is ready, but fewer than ${votes} members vote`);
    }
  });
  await load.checkJobs();
}

/** At the floor, as many voters as a quorum can spare stay down for a while. They must keep their votes. */
export async function outage(stage: ScalingStage): Promise<void> {
  const { simulation, random, plan, fleet, load } = stage;
  await moveLeader(stage);
  const size = fleet.servers.length;
  const script = random.chance(1, 2) ? await fleet.addScript(false) : undefined;
  await simulation.sleep(3_000);
  const victims = shuffled(random, fleet.voters).slice(0, (plan.floor - 1) / 2);
  if (random.chance(1, 2)) await fleet.closeWithin(victims, drawSpreadMs(stage));
  else for (const pod of victims) fleet.kill(pod, random.chance(1, 2));
  await simulation.sleep(OUTAGE_MS);
  await load.write(random.pick(fleet.servers), `while ${namesOf(victims)} stayed down`);
  if (script !== undefined) await fleet.close(script);
  await fleet.growTo(size);
}

/** No server may still list a process that is gone. */
export function checkNothingLeft({ fleet }: ScalingStage): void {
  const gone = fleet.pods.filter((pod) => !isRunning(pod));
  for (const { name, group } of fleet.servers) {
    const left = gone.filter(({ node }) => group.members.some(({ id }) => id === node.peerId));
    if (left.length > 0) throw fleet.violation("nothing-left", `${name} still lists ${namesOf(left)} as members`);
  }
}
