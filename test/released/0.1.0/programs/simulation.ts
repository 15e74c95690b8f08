// A program of the README of version 0.1.0. Later versions must compile and run it.
import { defineMachine } from "mosaik";
import { simulate } from "mosaik/sim";

const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (counter, by: number) => (counter.value += by) },
  queries: { value: (counter) => counter.value },
});

await simulate(
  async (sim) => {
    const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
    await sim.elect(ada);
    await bob.group.execute({ add: 5 });
    sim.cut(ada, [bob, cyd]); // the leader is alone
    await cyd.group.execute({ add: 1 }, { timeoutMs: 20_000 });
    sim.heal();
  },
  { seeds: 20 },
);
