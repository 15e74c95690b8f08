// Written against version 0.10.0. Later versions must compile and run it unchanged.
import { defineMachine } from "mosaik";
import { simulate } from "mosaik/sim";

const Visits = defineMachine("visits", {
  state: () => ({ count: 0 }),
  commands: { add: (state, by: number) => (state.count += by) },
});

let count: number | undefined;
await simulate(
  async (sim) => {
    const start = async (name: string) => {
      const node = await sim.node(name, { zone: name.charAt(0) });
      const group = node.network.groups.join("visits", { machine: Visits, expect: 3, maxVoters: 3 });
      return { node, group };
    };
    const zoneA = [await start("a1"), await start("a2"), await start("a3")] as const;
    await zoneA[0].group.execute({ add: 1 });
    const [b1, c1] = [await start("b1"), await start("c1")];
    sim.link(c1.node, b1.node, { delayMs: 5, mbitPerSecond: 20 });
    // Without zones, the first three nodes would keep all votes.
    await sim.sleep(60_000);
    for (const { node } of zoneA) node.crash();
    count = (await b1.group.execute({ add: 1 })).result;
  },
  { seeds: 1 },
);
console.log(`${count} visits after the loss of a zone`);
