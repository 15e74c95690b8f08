import { defineMachine, Network } from "../../../src/index.ts";

// A process without bootstrap addresses that joins with `expect: 1`. Its parent asks for its state, and tells it what to add.

const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: {
    add: (state, by: number) => {
      state.value += by;
      return state.value;
    },
  },
  queries: { value: (state) => state.value },
});

const network = await Network.create("e2e founders", { logger: false, bootstrap: [], listen: "127.0.0.1:0" });
const group = network.groups.join("counter", { expect: 1, machine: Counter });
await group.when.isLeader();
process.send?.({ address: network.status().addresses[0], term: group.term });

process.on("message", async (message: "look" | "close" | number) => {
  if (message === "close") {
    await network.close();
    process.disconnect();
  } else if (message === "look") {
    const { state, leader, term } = group;
    const problems = network.status().problems.map(({ code }) => code);
    process.send?.({ state, leader, term, problems });
  } else process.send?.((await group.execute({ add: message })).result);
});
