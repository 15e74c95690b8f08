// The rules of silence.test.ts next to 0.4.0 members, which do not wait. It needs the git history.
import { deepEqual, equal, rejects } from "node:assert/strict";
import { releaseOf } from "../../../compat/builds/builds.ts";
import { expectErrors, scenario } from "../../../support/groups/nodes.ts";
import { join, oldGroup, startCutOff } from "../silence-kit.ts";

const { createNode: create } = await releaseOf("0.4.0");

scenario("a member that still waits for answers does not complete a group that 0.4.0 members form", async (nodes) => {
  await oldGroup(nodes);
  const hasty = await startCutOff(nodes, ["d", "e"], { create, hasUnseenHistory: true });
  const groups = [...hasty, ...(await startCutOff(nodes, ["f"]))].map((network) => join(network));
  // With a call waiting, a 0.4.0 leader opens its incarnation without the third voter.
  const writes = groups.slice(0, 2).map((group) => rejects(group.execute({ add: 1 }), { code: "group-offline" }));
  await nodes.sleep(25_000);
  await Promise.all(writes);
  nodes.heal();
  equal((await groups[2]?.query("value"))?.result, 7);
  // The two keep an open incarnation that can never serve, and report it.
  deepEqual(
    groups.map(({ state }) => state === "online"),
    [false, false, true],
  );
  await nodes.closeAll();
  const errors = nodes.log.filter(({ level }) => level === "error").map(({ message }) => message);
  expectErrors(nodes, ...errors.filter((message) => message.startsWith("rival-incarnation")));
});

scenario("a member that never forms is no initial member for 0.4.0 members either", async (nodes) => {
  const groups = [
    ...(await nodes.join(["a", "b"], { expect: 3 }, { create })),
    ...(await nodes.join(["c"], { expect: 3, formation: "never" })),
  ];
  await nodes.sleep(15_000);
  deepEqual(
    groups.map(({ voters }) => voters),
    [0, 0, 0],
  );
  groups.push(...(await nodes.join(["d"], { expect: 3, formation: 2 })));
  await nodes.within(5_000, Promise.all(groups.map((group) => group.when.online())));
});
