// The stories that begin with a deploy, started on the real code of the latest release. It needs the git history.
import { it } from "node:test";
import type { GroupCode } from "../../../src/groups/index.ts";
import { type Build, releaseWith } from "../../compat/builds/builds.ts";
import { latestVersion } from "../../compat/builds/releases.ts";
import { SEEDS } from "../../support/seeds.ts";
import { simulate } from "../../support/simulate.ts";
import type { Release } from "./orders/service.ts";
import { runOrders } from "./orders/story.ts";
import { emitThroughFaults } from "./outbox.ts";
import { asStorySim } from "./story-sim.ts";

// The usual `createNode` of a release opens only today's definitions, but the release's `deliverJobs` opens its own.
const { mosaik, createNode, createPlainNode, THIS_CODE } = await releaseWith<
  Build & Release & { createPlainNode: Release["createNode"]; THIS_CODE: GroupCode }
>(
  latestVersion(),
  'export * as mosaik from "./src/index.ts"; export { createNode as createPlainNode } from "./src/network/index.ts";',
);
const OPTIONS = { seeds: SEEDS.length };

it("each order ends in one final state, through a deploy from the latest release, faults and a restore", () => {
  const first: Release = {
    mosaik,
    createNode: (name, options, world) => createPlainNode(name, options, { ...world, groupCode: THIS_CODE }),
  };
  return simulate((sim) => runOrders(asStorySim(sim), first), OPTIONS);
});

it("each emitted value becomes one job, in order, through a deploy from the latest release, faults and a restore", () =>
  simulate((sim) => emitThroughFaults(asStorySim(sim), { createNode, defineMachine: mosaik.defineMachine }), OPTIONS));
