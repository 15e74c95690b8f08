import { deepEqual } from "node:assert/strict";
import { collectionsMachine, definePriorityQueue } from "../../../src/collections/index.ts";
import { attachRuntime, runtimeOf } from "../../../src/groups/index.ts";
import { scenario } from "../../support/groups/nodes.ts";

const Top = definePriorityQueue("top", { capacity: 1 });

for (const [version, evicted] of [
  [4, 1],
  [5, Number.NaN],
] as const) {
  scenario(`at version ${version}, an increment that evicts its own key results in ${evicted}`, async (nodes) => {
    const machine = attachRuntime({ ...collectionsMachine() }, { ...runtimeOf(collectionsMachine()), version });
    (await nodes.start("bob")).groups.join("game", { machine, expect: 2 });
    const top = (await nodes.start("ada")).collections.join("game", { expect: 2 }).collection(Top);
    const written = await Promise.all([top.increment("ada", 10), top.increment("bob", 1), top.increment("bob", 20)]);
    deepEqual([written.map(({ result }) => result), top.max()?.key], [[10, evicted, 20], "bob"]);
  });
}
