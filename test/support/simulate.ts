import * as sim from "../../src/sim/index.ts";
import { FIRST_SEED } from "./seeds.ts";

/** Runs the public `simulate`, starting at the seed of this test run instead of 1. */
export const simulate: typeof sim.simulate = (scenario, options) =>
  sim.simulate(scenario, { seed: FIRST_SEED, ...options });
