import { equal } from "node:assert/strict";
import { test } from "node:test";
import { gc } from "../../test/support/gc.ts";
import type { GroupRegistry } from "../groups/index.ts";
import { type SimNode, simulate } from "./index.ts";

for (const ending of ["crashed", "closed"]) {
  test(`the simulator keeps nothing of a process that has ${ending}`, () =>
    simulate(
      async (sim) => {
        const nodes: SimNode[] = [];
        for (const name of ["ada", "bob", "cyd"]) nodes.push(await sim.node(name));
        const join = ({ network }: SimNode) => network.groups.join("shop", { expect: 3 }).when.online();
        await Promise.all(nodes.map(join));
        const members = nodes.map(
          ({ network }) => new WeakRef((network.groups as GroupRegistry).members[0]?.member as object),
        );
        for (const node of nodes) {
          if (ending === "closed") await node.network.close();
          await node.restart();
          await join(node);
        }
        await sim.sleep(1_000);
        gc();
        equal(members.filter((member) => member.deref() !== undefined).length, 0);
      },
      { seed: 1, seeds: 1 },
    ));
}
