import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { Simulation, type SimulationOptions } from "../../../../src/sim/simulation.ts";
import { PLAY, type Stage } from "./acts.ts";
import { Application } from "./application.ts";
import { drawFleetPlan } from "./plan.ts";
import { Pods } from "./pods.ts";

/** The voters are back on the first three pods after this time. */
const SETTLE_MS = 5_000;

/** However the fleet grows, shrinks or returns, at most one group is ready, and it has every acknowledged write. */
export async function runFleet(seed: number, options: Omit<SimulationOptions, "seed"> = {}): Promise<RunReport> {
  const simulation = new Simulation({ seed, ...options });
  // A second group is a violation only if the application can see it.
  simulation.invariants.allowRivals();
  const plan = drawFleetPlan(simulation.random.fork("fleet-plan"));
  const pods = new Pods(simulation, plan);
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
  await pods.start([0, 1, 2]);
  await pods.untilReady("the first start");
  application.run().catch((error) => simulation.world.fail(error));
  for (const act of plan.acts) {
    await simulation.sleep(SETTLE_MS);
    simulation.trace.add("sim", `${act} begins`);
    await PLAY[act](stage);
    await pods.untilReady(act);
    for (const pod of pods.running) await application.write(pod);
  }
  application.stop();
}
