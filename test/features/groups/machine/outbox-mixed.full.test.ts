import { it } from "node:test";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { emitThroughFaults, type FirstRelease } from "../../../sim/stories/outbox.ts";
import { asStorySim } from "../../../sim/stories/story-sim.ts";
import { SEEDS } from "../../../support/seeds.ts";
import { simulate } from "../../../support/simulate.ts";

const released = await releaseWith<Build & FirstRelease>(
  "0.8.0",
  'export { defineMachine } from "./src/groups/index.ts";',
);

it("each emitted value becomes one job, in order, through a deploy from 0.8.0, faults and a restore", () =>
  simulate((sim) => emitThroughFaults(asStorySim(sim), released), { seeds: SEEDS.length }));
