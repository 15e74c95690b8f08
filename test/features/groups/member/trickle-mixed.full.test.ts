// The cost of a quiet service, compared with 0.9.0. It needs the git history.
import { ok } from "node:assert/strict";
import { type Build, defineMap, releaseWith } from "../../../compat/builds/builds.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { type Definitions, NAMES, timersOf, WRITES } from "./trickle-kit.ts";

const release = await releaseWith<Build & Pick<Definitions, "defineMachine">>(
  "0.9.0",
  'export { defineMachine } from "./src/groups/index.ts";',
);

for (const [what, workload] of Object.entries(WRITES)) {
  scenario(`${what} once a second starts at most half as many timers as in 0.9.0`, async (nodes) => {
    const before = await timersOf(
      nodes,
      workload,
      1_000,
      { ...release, defineMap },
      { network: "released", create: release.createNode },
    );
    await Promise.all(NAMES.map((name) => nodes.network(name).close()));
    const today = await timersOf(nodes, workload, 1_000);
    ok(today <= before / 2, `${today} timers a second, and ${before} in 0.9.0`);
  });
}
