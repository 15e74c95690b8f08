import { SeededRandom } from "../../../../src/env/index.ts";
import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { Simulation, type SimulationOptions } from "../../../../src/sim/simulation.ts";
import { FileDisk } from "../../disks/file-disk.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { expectService } from "../bare-majority.ts";
import { Application } from "./application.ts";
import { addGroup, closeLate, returnFromZero } from "./deploy-acts.ts";
import { damageAllStores, damageSomeStores, rollDiskBack } from "./disk-acts.ts";
import { type Image, Images } from "./images.ts";
import { blockEventLoops, cutOff, loseZone, scaleUp } from "./network-acts.ts";
import { type Act, drawFleetPlan } from "./plan.ts";
import { Pods } from "./pods.ts";
import { FIRST, type Stage } from "./stage.ts";

/** The voters are back on the first three pods after this time. */
const SETTLE_MS = 5_000;

const PLAY: Readonly<Record<Act, (stage: Stage) => Promise<void>>> = {
  "blocked-scale-up": (stage) => scaleUp(stage, blockEventLoops),
  "late-routes": (stage) => scaleUp(stage, cutOff),
  "lost-zone": loseZone,
  "rolled-back-disk": rollDiskBack,
  "some-stores-damaged": damageSomeStores,
  "all-stores-damaged": damageAllStores,
  "added-group": addGroup,
  "from-zero": returnFromZero,
  "late-closes": closeLate,
};

export interface FleetOptions extends Omit<SimulationOptions, "seed" | "makeDisk"> {
  /** Some processes run this release. */
  readonly release?: Image;
}

/** However the fleet grows, shrinks or returns, at most one group is ready, and it has every acknowledged write. */
export async function runFleet(seed: number, { release, ...options }: FleetOptions = {}): Promise<RunReport> {
  const plan = drawFleetPlan(seed, new SeededRandom(seed, "fleet-plan"));
  // Only files can be damaged, and they are slower to simulate.
  const hasFiles = plan.acts.some((act) => act.endsWith("-damaged"));
  const makeDisk: SimulationOptions["makeDisk"] = (random, onStep) => new FileDisk(random, onStep);
  const simulation = new Simulation({ seed, ...options, ...(hasFiles && { makeDisk }) });
  forbidFalseProblems(simulation);
  // A second group is a violation only if the application can see it.
  simulation.invariants.allowRivals();
  const pods = new Pods(simulation, plan, new Images(simulation.random.fork("fleet-images"), release));
  const application = new Application(simulation, pods);
  const verdict = await simulation.world
    .run(() => play({ simulation, random: simulation.random.fork("fleet"), plan, pods, application }))
    .then(
      () => verdictOf(false, undefined),
      (cause: unknown) => verdictOf(true, cause),
    );
  return simulation.report(verdict, application.operations, []);
}

async function play(stage: Stage): Promise<void> {
  const { simulation, plan, pods, application } = stage;
  simulation.trace.add("sim", `plans ${JSON.stringify(plan)}`);
  for (const [ordinal, image] of pods.images.drawFirst(FIRST.length).entries()) await pods.start([ordinal], image);
  await pods.untilReady("the first start");
  application.run().catch((error) => simulation.world.fail(error));
  for (const act of plan.acts) {
    await simulation.sleep(SETTLE_MS);
    simulation.trace.add("sim", `${act} begins`);
    await PLAY[act](stage);
    if (application.isStopped) return;
    await pods.untilReady(act);
    for (const pod of pods.running) await application.write(pod);
  }
  application.stop();
  await serveWithBareMajority(stage);
}

async function serveWithBareMajority({ simulation, random, pods, application }: Stage): Promise<void> {
  await simulation.sleep(SETTLE_MS);
  await pods.untilOnlyRunningVote();
  pods.cutPower(random.pick(FIRST));
  await expectService(simulation, pods.running, (pod) => application.write(pod));
}
