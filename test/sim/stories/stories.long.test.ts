import { test } from "node:test";
import { FIRST_SEED, SEEDS } from "../../support/seeds.ts";
import "./all.ts";
import { simulate } from "../../support/simulate.ts";
import { stories } from "./story.ts";

for (const { name, scenario, faults } of stories()) {
  test(name, () => simulate(scenario, { seed: FIRST_SEED, seeds: 2 * SEEDS.length, faults }));
}
