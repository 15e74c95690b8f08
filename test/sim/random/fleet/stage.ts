import type { SeededRandom } from "../../../../src/env/index.ts";
import type { Simulation } from "../../../../src/sim/simulation.ts";
import type { Application } from "./application.ts";
import { EXPECT, type FleetPlan } from "./plan.ts";
import type { Pods } from "./pods.ts";

export const FIRST = range(0, EXPECT);

/** What an act works with. Each act starts and ends with the first three pods ready. */
export interface Stage {
  readonly simulation: Simulation;
  readonly random: SeededRandom;
  readonly plan: FleetPlan;
  readonly pods: Pods;
  readonly application: Application;
}

export function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, at) => from + at);
}

export function shuffled(random: SeededRandom, ordinals: readonly number[]): number[] {
  const result: number[] = [];
  for (const ordinal of ordinals) result.splice(random.below(result.length + 1), 0, ordinal);
  return result;
}
