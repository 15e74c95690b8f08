import { deepEqual, equal } from "node:assert/strict";
import { Counter, type Counters, type Nodes, scenario } from "../../../support/groups/nodes.ts";

const NAMES = ["ada", "bob", "cyd"] as const;
const GROUPS = ["jobs", "locks", "maps", "orders"];

/** Joins all nodes to all groups. @returns the handles, by group and then by node */
async function joinAll(nodes: Nodes): Promise<Counters[][]> {
  for (const name of NAMES) await nodes.start(name);
  const groups = GROUPS.map((group) =>
    NAMES.map((name) => nodes.network(name).groups.join(group, { expect: 3, machine: Counter })),
  );
  await nodes.within(20_000, Promise.all(groups.flat().map((group) => group.when.online())));
  return groups;
}

const termsOf = (groups: readonly Counters[][]): number[] => groups.map(([group]) => (group as Counters).term);

scenario("groups that rest keep their leaders, also when the group whose link they share is closed", async (nodes) => {
  const groups = await joinAll(nodes);
  await nodes.sleep(5_000);
  const terms = termsOf(groups);
  await nodes.sleep(10_000);
  deepEqual(termsOf(groups), terms);
  const [first, ...others] = groups as [Counters[], ...Counters[][]];
  await Promise.all(first.map((group) => group.close()));
  await nodes.sleep(10_000);
  deepEqual(termsOf(others), terms.slice(1));
  for (const [ada, bob] of others) {
    equal((await (ada as Counters).execute({ add: 2 })).result, 2);
    equal((await (bob as Counters).query("value", { consistency: "strong" })).result, 2);
  }
});

scenario("groups that rest notice a silent leader as soon as any", async (nodes) => {
  const groups = await joinAll(nodes);
  await nodes.sleep(5_000);
  nodes.cut(["ada"], ["bob", "cyd"]);
  const rest = groups.map(([, bob]) => bob as Counters);
  const isLedAgain = (): boolean =>
    rest.every(({ leader }) => leader !== undefined && leader !== nodes.network("ada").peerId);
  await nodes.within(4_000, nodes.until(isLedAgain), "another leader in each group");
});
