import { deepEqual } from "node:assert/strict";
import { defineMachine } from "../../../../src/index.ts";
import { scenario } from "../../../support/groups/nodes.ts";
import { backUp, deployer } from "../../../support/groups/redeploy.ts";

scenario("a backup changes neither a state that starts from a constant, nor that constant", async (nodes) => {
  const EMPTY = { orders: [] as string[], byBuyer: new Map([["ada", { count: 0 }]]) };
  const machine = defineMachine("orders", {
    state: () => ({ ...EMPTY }),
    commands: {
      place({ orders, byBuyer }, item: string) {
        orders.push(item);
        for (const buyer of byBuyer.values()) buyer.count++;
      },
    },
    queries: { all: ({ orders, byBuyer }) => [orders, byBuyer.get("ada")?.count] },
  });
  const group = await deployer(nodes, 1)("ada", machine);
  for (const item of ["tea", "milk"]) await group.execute({ place: item });
  await backUp(group);
  deepEqual((await group.query("all")).result, [["tea", "milk"], 2]);
  deepEqual(EMPTY, { orders: [], byBuyer: new Map([["ada", { count: 0 }]]) });
});
