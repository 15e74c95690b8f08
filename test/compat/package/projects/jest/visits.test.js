const { defineMachine, MosaikError, Network } = require("mosaik");
const { simulate } = require("mosaik/sim");
const { localMachine } = require("mosaik/testing");

const Counter = defineMachine("counter", {
  state: () => ({ value: 0, last: new Map() }),
  commands: {
    add(counter, by) {
      counter.last.set("by", by);
      return { value: (counter.value += by) };
    },
  },
  queries: { last: (counter) => counter.last },
});

test("a group counts", async () => {
  const network = await Network.create("jest");
  const visits = network.groups.join("visits", { machine: Counter, expect: 1 });
  expect((await visits.execute({ add: 3 })).result).toEqual({ value: 3 });
  expect((await visits.query("last")).result).toEqual(new Map([["by", 3]]));
  await network.close();
  await expect(visits.execute({ add: 1 })).rejects.toThrow(MosaikError);
});

test("a machine needs no network", () => {
  expect(localMachine(Counter).execute({ add: 2 })).toEqual({ value: 2 });
});

test("a simulated leader is cut off", async () => {
  await simulate(async (sim) => {
    const { ada, bob, cyd } = await sim.group(Counter, ["ada", "bob", "cyd"]);
    await sim.elect(ada);
    sim.cut(ada, [bob, cyd]);
    expect((await cyd.group.execute({ add: 1 }, { timeoutMs: 20_000 })).result).toEqual({ value: 1 });
  });
});
