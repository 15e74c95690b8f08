import { type RunReport, verdictOf } from "../../../../src/sim/report.ts";
import { Simulation, type SimulationOptions } from "../../../../src/sim/simulation.ts";
import { forbidFalseProblems } from "../../invariants/false-problems.ts";
import { expectService } from "../bare-majority.ts";
import { drawRegions } from "../regions.ts";
import { Fleet, shuffled } from "./fleet.ts";
import { fullStop } from "./full-stop.ts";
import { Load } from "./load.ts";
import { type Act, drawScalingPlan } from "./plan.ts";
import { outage, scaleDown } from "./scaling.ts";
import { runScripts, shortLived } from "./scripts.ts";
import type { ScalingStage } from "./stage.ts";
import { VoteRules } from "./vote-rules.ts";

const ACTS: Readonly<Record<Act, (stage: ScalingStage) => Promise<void>>> = {
  "scale-down": scaleDown,
  "full-stop": fullStop,
  "short-lived": shortLived,
  outage,
};

/** Scales, restarts and stops a service on disk. The votes must follow its processes, and it must keep its writes and jobs. */
export async function runScaling(seed: number, options: Omit<SimulationOptions, "seed"> = {}): Promise<RunReport> {
  const simulation = new Simulation({ seed, ...options });
  forbidFalseProblems(simulation);
  drawRegions(simulation);
  const plan = drawScalingPlan(simulation.random.fork("scaling-plan"));
  const fleet = new Fleet(simulation, plan);
  const load = new Load(simulation, fleet);
  const verdict = await simulation.world
    .run(() => play({ simulation, random: simulation.random.fork("scaling"), plan, fleet, load }))
    .then(
      () => verdictOf(false, undefined),
      (cause: unknown) => verdictOf(true, cause),
    );
  return simulation.report(verdict, load.operations, []);
}

async function play(stage: ScalingStage): Promise<void> {
  const { simulation, plan, fleet, load } = stage;
  fleet.onJoin = (pod) => {
    if (!pod.isScript) load.startWorker(pod);
  };
  await fleet.form();
  const rules = new VoteRules(simulation, fleet, plan);
  simulation.onEvent = () => rules.check();
  if (plan.expect < plan.floor) {
    // Only here, below the floor, may a member without a disk get a vote.
    await runScripts(stage, false);
    await fleet.growTo(plan.floor);
  }
  for (const act of plan.acts) {
    simulation.trace.add("sim", `${act} begins`);
    await ACTS[act](stage);
    await fleet.settle();
    await load.checkWrites();
  }
  await load.checkJobs();
  await serveWithBareMajority(stage);
}

async function serveWithBareMajority({ simulation, random, fleet, load }: ScalingStage): Promise<void> {
  for (const pod of shuffled(random, fleet.servers)) if (fleet.canSpare(pod)) fleet.kill(pod, random.chance(1, 2));
  await expectService(simulation, fleet.servers, async (pod) => {
    await pod.group.sync();
    await load.write(pod, "in a bare majority");
  });
  await load.checkWrites();
}
