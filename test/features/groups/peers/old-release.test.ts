// `old-release.full.test.ts` runs the real releases.
import { equal, rejects } from "node:assert/strict";
import { THIS_CODE } from "../../../../src/groups/index.ts";
import { GROUP_FEATURE } from "../../../../src/groups/peers/shared-heartbeat-links.ts";
import { Counter, scenario } from "../../../support/groups/nodes.ts";
import { expectProblem } from "../../../support/groups/problem-kit.ts";

const TOO_OLD = { ...THIS_CODE, features: THIS_CODE.features & ~GROUP_FEATURE.statusAsk };
const STEP = /one node runs mosaik 0\.12\.0 or earlier.*upgrade all members to 0\.13\.0 first/;

scenario("a member of 0.12.0 is refused, and keeps a new node from forming a second group", async (nodes) => {
  const options = { machine: Counter, expect: 1 };
  const old = (await nodes.start("ada", { code: TOO_OLD })).groups.join("visits", options);
  await old.execute({ add: 1 });
  const late = (await nodes.start("bob")).groups.join("visits", options);
  await nodes.sleep(120_000);
  await rejects(late.execute({ add: 1 }), { code: "group-offline", outcome: "not-applied", message: STEP });
  for (const name of ["ada", "bob"]) await expectProblem(nodes, name, "refused", STEP);
  equal((await old.execute({ add: 1 })).result, 2);
});
