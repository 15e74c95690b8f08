import { it } from "node:test";
import type { GroupCode } from "../../../../src/groups/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import type { Release } from "../../../sim/stories/orders/service.ts";
import { runOrders } from "../../../sim/stories/orders/story.ts";
import { asStorySim } from "../../../sim/stories/story-sim.ts";
import { SEEDS } from "../../../support/seeds.ts";
import { simulate } from "../../../support/simulate.ts";

// The usual `createNode` of a release opens only today's definitions, but the release's `deliverJobs` opens its own.
const { mosaik, createPlainNode, THIS_CODE } = await releaseWith<
  Build & Release & { createPlainNode: Release["createNode"]; THIS_CODE: GroupCode }
>(
  "0.9.0",
  'export * as mosaik from "./src/index.ts"; export { createNode as createPlainNode } from "./src/network/index.ts";',
);
const released: Release = {
  mosaik,
  createNode: (name, options, world) => createPlainNode(name, options, { ...world, groupCode: THIS_CODE }),
};

it("each order ends in one final state, through a deploy from 0.9.0, faults and a restore", () =>
  simulate((sim) => runOrders(asStorySim(sim), released), { seeds: SEEDS.length }));
