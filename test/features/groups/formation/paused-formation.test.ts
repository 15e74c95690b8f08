// A process that does not run reads no answers, so its pause does not count towards the waits before a group forms.
import { deepEqual, equal, ok } from "node:assert/strict";
import { defineMap } from "../../../../src/index.ts";
import { type Nodes, scenario } from "../../../support/groups/nodes.ts";
import { areJoining, join, oldGroup, startCutOff } from "../silence-kit.ts";

const Counts = defineMap<string, number>("counts");

async function pause(nodes: Nodes, names: readonly string[], ms: number): Promise<void> {
  for (const name of names) nodes.world.node(name).pause();
  await nodes.sleep(ms);
  for (const name of names) nodes.world.node(name).resume();
  await nodes.sleep(1);
}

for (const [names, times] of [
  [["a", "b"], 1],
  [["a", "b"], 4],
  [["a"], 1],
  [["b"], 1],
] as const) {
  scenario(
    `expect: 1 forms one group if ${names.join(" and ")} pause for ${times} × ${40 / times} s`,
    async (nodes) => {
      const networks = [await nodes.start("a"), await nodes.start("b")];
      await nodes.sleep(3_000);
      const groups = networks.map((network) => network.collections.join("shop", { expect: 1 }));
      const writes = groups.map((group) => group.collection(Counts).increment("all", 1, { timeoutMs: 60_000 }));
      await nodes.sleep(500);
      for (let time = 0; time < times; time++) await pause(nodes, names, 40_000 / times);
      deepEqual((await Promise.all(writes)).map(({ result }) => result).sort(), [1, 2]);
    },
  );
}

scenario("a member that blocks all the time still forms its group", async (nodes) => {
  const group = join(await nodes.start("a"), { expect: 1 });
  await nodes.sleep(100);
  for (let time = 0; time < 4; time++) await pause(nodes, ["a"], 3_000);
  equal(group.state, "online");
});

scenario("new members do not count their own pause as silence of the old ones", async (nodes) => {
  await oldGroup(nodes);
  const names = ["d", "e", "f"];
  const groups = (await startCutOff(nodes, names)).map((network) => join(network));
  await nodes.sleep(1_000);
  await pause(nodes, names, 40_000);
  await nodes.sleep(10_000);
  ok(areJoining(groups));
  nodes.heal();
  for (const group of groups) equal((await group.query("value")).result, 7);
});
