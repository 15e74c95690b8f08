import { test } from "node:test";
import { simulate } from "../../src/sim/simulate.ts";
import { SEEDS } from "../seeds.ts";
import "./all.ts";
import { stories } from "./story.ts";

for (const { name, scenario, faults } of stories()) {
  test(name, () => simulate(scenario, { seeds: 2 * SEEDS.length, faults }));
}
