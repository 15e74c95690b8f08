// Members compare states only if they derive the same `shape`, so a changed derivation would go unnoticed. This needs the git history.
import { equal } from "node:assert/strict";
import { defineMachine, THIS_CODE } from "../../../src/groups/index.ts";
import { type Build, releaseWith } from "../../compat/builds/builds.ts";
import { expectErrors, scenario } from "../../support/groups/nodes.ts";
import { deployer } from "../../support/groups/redeploy.ts";

const release = await releaseWith<Build & { defineMachine: typeof defineMachine }>(
  "0.13.0",
  'export { defineMachine } from "./src/groups/index.ts";',
);
const tillMachine = (price: number, define = defineMachine) =>
  define("till", {
    state: () => ({ cents: 0 }),
    commands: {
      sell(state) {
        state.cents += price;
      },
    },
    queries: { cents: (state) => state.cents },
  });

scenario("a diverged member of 0.13.0 is compared with today's members, and repaired", async (nodes) => {
  const deploy = deployer(nodes, 3);
  const code = { ...THIS_CODE, compareEveryMs: 2_000 };
  const ada = await deploy("ada", tillMachine(1_200), { code });
  await deploy("bob", tillMachine(1_200), { code });
  const cyd = await deploy("cyd", tillMachine(1_500, release.defineMachine), { code, create: release.createNode });
  await cyd.when.online();
  await ada.execute("sell");
  equal((await cyd.query("cents")).result, 1_500);
  await nodes.sleep(30_000);
  equal((await cyd.query("cents")).result, 1_200);
  expectErrors(nodes, "replicas differ, so the minority will copy the majority's state");
});
