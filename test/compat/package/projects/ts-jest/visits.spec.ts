import { expect, test } from "@jest/globals";
import { defineMachine, MosaikError, Network } from "mosaik";
import { localMachine } from "mosaik/testing";

const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (counter, by: number) => (counter.value += by) },
  queries: { value: (counter) => counter.value },
});

test("a group counts", async () => {
  const network = await Network.create("ts-jest");
  const visits = network.groups.join("visits", { machine: Counter, expect: 1 });
  expect((await visits.execute({ add: 3 })).result).toBe(3);
  expect((await visits.query("value")).result).toBe(3);
  await network.close();
  await expect(visits.execute({ add: 1 })).rejects.toThrow(MosaikError);
});

test("a machine needs no network", () => {
  expect(localMachine(Counter).execute({ add: 2 })).toBe(2);
});
