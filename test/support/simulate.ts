import { test } from "node:test";
import * as sim from "../../src/sim/index.ts";
import { Simulation, type SimulationOptions } from "../../src/sim/simulation.ts";
import { FIRST_SEED, SEEDS } from "./seeds.ts";

/** Runs the public `simulate`, starting at the seed of this test run instead of 1. */
export const simulate: typeof sim.simulate = (scenario, options) =>
  sim.simulate(scenario, { seed: FIRST_SEED, ...options });

/** Returns a `scenario` for tests that need the `Simulation` itself, whose nodes restart with their disks and groups. */
export function scenarioWith(options: Omit<SimulationOptions, "seed">) {
  return (title: string, play: (simulation: Simulation) => Promise<void>): void => {
    for (const seed of SEEDS) {
      test(`${title} (seed ${seed})`, async () => {
        const simulation = new Simulation({ ...options, seed });
        await simulation.world.run(() => play(simulation));
      });
    }
  };
}
