import type { Faults } from "../../../src/sim/background-faults.ts";
import type { Scenario } from "../../../src/sim/simulate.ts";
import { asStorySim, type StoryScenario } from "./story-sim.ts";

export interface Story {
  readonly name: string;
  readonly scenario: Scenario;
  readonly faults: Faults;
}

const told = new Map<string, Story>();

/**
 * Defines a story: certain members, a fault, and what is expected, for a case that is known to be delicate. `npm run test:long` runs each story under
 * two seeds, and `npm run test:release` under two fresh ones. `npm run sim -- --story NAME` runs one under any seed.
 */
export function story(name: string, scenario: StoryScenario, options: { readonly faults?: Faults } = {}): void {
  if (told.has(name)) throw new Error(`there are two stories "${name}"`);
  told.set(name, { name, scenario: (sim) => scenario(asStorySim(sim)), faults: options.faults ?? {} });
}

/** All stories, in the order of their definition. */
export function stories(): readonly Story[] {
  return [...told.values()];
}
