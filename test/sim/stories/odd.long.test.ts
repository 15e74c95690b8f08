// Every second story. even.long.test.ts runs the others, so that two processes share the work.
import { test } from "node:test";
import { simulate } from "../../../src/sim/simulate.ts";
import { SEEDS } from "../../support/seeds.ts";
import "./all.ts";
import { stories } from "./story.ts";

for (const { name, scenario, faults } of stories().filter((_, at) => at % 2 === 0)) {
  test(name, () => simulate(scenario, { seeds: 2 * SEEDS.length, faults }));
}
