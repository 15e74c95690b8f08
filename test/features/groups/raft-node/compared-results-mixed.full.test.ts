// Members of the previous release read less of a result, and state no fields of inputs. These tests need the git history.
import { deepEqual, equal } from "node:assert/strict";
import { THIS_CODE } from "../../../../src/groups/api/group-registry.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { latestVersion } from "../../../compat/builds/releases.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { nodesThatLogged, repeat } from "../../../support/groups/redeploy.ts";
import { BUY, type Definers, office } from "./office-kit.ts";

const released = await releaseWith<Build & Definers>(
  latestVersion(),
  'export { command, defineMachine } from "./src/groups/index.ts";',
);

/** Only `cyd` runs the previous release. */
async function sellUnder(nodes: Nodes, leader: string): Promise<void> {
  const code = { ...THIS_CODE, compareEveryMs: 10_000 };
  const groups = [];
  for (const name of ["ada", "bob", "cyd"]) {
    const network = await nodes.start(name, name === "cyd" ? { create: released.createNode } : { code });
    const machine = name === "cyd" ? office(undefined, released) : office();
    groups.push(network.groups.join("office", { machine, expect: 3 }));
  }
  for (const group of groups) await group.when.online();
  await groups[0]?.transferLeadership(nodes.network(leader).peerId);
  for (const group of groups) await repeat(3, () => group.execute(BUY));
  await nodes.sleep(20_000);
  for (const group of groups) equal(group.position, 9);
}

for (const leader of ["ada", "cyd"]) {
  const release = leader === "ada" ? "this" : "the previous";
  scenario(`equal results of two releases are not reported under a leader of ${release} release`, async (nodes) => {
    await sellUnder(nodes, leader);
    deepEqual(nodesThatLogged(nodes, /replicas differ/), []);
  });
}
