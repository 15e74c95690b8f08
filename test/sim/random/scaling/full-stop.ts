import { UniqueId } from "../../../../src/identity/index.ts";
import { isRunning, namesOf, type Pod, shuffled } from "./fleet.ts";
import { closeInTurn, drawSpreadMs, moveLeader, scaleUp } from "./scaling.ts";
import type { ScalingStage } from "./stage.ts";

/** A member reports what it waits for within this time. */
const REPORT_MS = 6_000;

/** Closes all servers, together or in turn. Then a bare majority of the last voters must bring the group back. */
export async function fullStop(stage: ScalingStage): Promise<void> {
  const { simulation, random, fleet, load } = stage;
  if (random.chance(1, 2)) await scaleUp(stage);
  await moveLeader(stage);
  const pods = shuffled(random, fleet.servers);
  if (random.chance(2, 3)) await closeTogether(stage, pods);
  else await closeInTurn(stage, pods);
  await simulation.sleep(random.between(1, 20_000));
  await startMajority(stage);
  for (const pod of pods) if (!isRunning(pod)) await fleet.restart(pod);
  await fleet.untilReady(fleet.servers, "full-stop");
  await load.checkJobs();
  simulation.faults.count("full-stop");
}

async function closeTogether(stage: ScalingStage, pods: readonly Pod[]): Promise<void> {
  const { simulation, random, fleet, load } = stage;
  if (random.chance(3, 4)) await load.addJobs();
  const before = namesOf(fleet.voters);
  const spreadMs = drawSpreadMs(stage);
  simulation.trace.add("sim", `all close within ${spreadMs} ms`);
  await fleet.closeWithin(pods, spreadMs);
  if (fleet.configurations.some((voters) => namesOf(voters) !== before))
    throw fleet.violation(
      "full-stop",
      `all members closed within ${spreadMs} ms, and the voters are no longer ${before}`,
    );
}

/** The members without a vote may start first, and must not form a second group. */
async function startMajority(stage: ScalingStage): Promise<void> {
  const { simulation, random, fleet, load } = stage;
  const { voters } = fleet;
  const majority = shuffled(random, voters).slice(0, Math.floor(voters.length / 2) + 1);
  const others = random.chance(1, 2) ? fleet.pods.filter((pod) => !pod.isScript && !voters.includes(pod)) : [];
  for (const pod of [...others, ...majority.slice(1)]) {
    await fleet.restart(pod);
    await simulation.sleep(random.pick([1, 500]));
  }
  await simulation.sleep(REPORT_MS);
  for (const pod of fleet.servers) checkNamesMissing(stage, pod, voters);
  await fleet.restart(majority[0] as Pod);
  const isOnline = (): boolean => majority.every(({ group }) => group.state === "online");
  await fleet.expect("full-stop", `${namesOf(majority)} must bring the group back`, isOnline);
  await load.write(random.pick(majority), "after a full stop");
}

/** A voter must name all missing voters. A former voter may not know the last ones, so it must name any that is missing. */
function checkNamesMissing({ fleet }: ScalingStage, pod: Pod, voters: readonly Pod[]): void {
  const { problems } = pod.node.network.status();
  const text = problems.map(({ message }) => message).join(" ");
  const isNamed = ({ name, node }: Pod): boolean => text.includes(name) || text.includes(UniqueId.short(node.peerId));
  const missing = voters.filter((voter) => !isRunning(voter));
  if (voters.includes(pod) ? missing.every(isNamed) : missing.some(isNamed)) return;
  throw fleet.violation("names-missing-voters", `${pod.name} waits for ${namesOf(missing)}, but reports "${text}"`);
}
