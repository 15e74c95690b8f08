import type { SeededRandom } from "../../../../src/env/index.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import type { Fleet } from "./fleet.ts";
import type { Load } from "./load.ts";
import type { ScalingPlan } from "./plan.ts";

/** What the acts of one run share. */
export interface ScalingStage {
  readonly simulation: Simulation;
  readonly random: SeededRandom;
  readonly plan: ScalingPlan;
  readonly fleet: Fleet;
  readonly load: Load;
}
