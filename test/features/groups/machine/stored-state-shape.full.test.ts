// Snapshots of 0.7.0 do not list the fields of their state. It needs the git history.
import { deepEqual } from "node:assert/strict";
import { defineMachine } from "../../../../src/groups/index.ts";
import { type Build, releaseWith } from "../../../compat/builds/builds.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { backUp, deployer, nodesThatLogged, repeat, restoring } from "../../../support/groups/redeploy.ts";

const release = await releaseWith<Build & { defineMachine: typeof defineMachine }>(
  "0.7.0",
  'export { defineMachine } from "./src/groups/index.ts";',
);
const RELEASED = { create: release.createNode };

type State = { sold: number };
const parts = {
  state: () => ({ sold: 0 }),
  commands: { sell: (state: State) => ++state.sold },
  queries: { all: (state: State) => state },
};
const Released = release.defineMachine("till", parts);
const Same = defineMachine("till", parts);
const Extended = defineMachine("till", { ...parts, state: () => ({ sold: 0, refunds: 0 }) });

scenario(
  "a snapshot or backup of 0.7.0 warns about a missing field, until an upgrade has replaced it",
  async (nodes) => {
    const deploy = deployer(nodes, 1);
    const old = await deploy("ada", Released, RELEASED);
    await repeat(20, () => old.execute("sell"));
    for (const [name, options] of Object.entries({ bob: restoring("other", await backUp(old)), ada: {} }))
      deepEqual((await (await deploy(name, Extended, options)).query("all")).result, { sold: 20 });
    await deploy("ada", Same);
    await nodes.sleep(3_000);
    deepEqual((await (await deploy("ada", Extended)).query("all")).result, { sold: 20, refunds: 0 });
    deepEqual(nodesThatLogged(nodes, /lacks the field `refunds`/), ["bob", "ada"]);
  },
);
