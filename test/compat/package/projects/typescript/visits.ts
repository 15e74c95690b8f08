import { defineMachine, type Group, MosaikError, Network } from "mosaik";
import { simulate } from "mosaik/sim";
import { localMachine } from "mosaik/testing";

const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (counter, by: number) => (counter.value += by) },
  queries: { value: (counter) => counter.value },
});

async function count(visits: Group<typeof Counter>): Promise<number> {
  await visits.execute({ add: 3 });
  const { result }: { result: number } = await visits.query("value");
  return result;
}

async function main(): Promise<void> {
  const network = await Network.create("typescript");
  const visits = network.groups.join("visits", { machine: Counter, expect: 1 });
  const counted = await count(visits);
  await network.close();
  const code = await count(visits).catch((error: unknown) => (MosaikError.is(error, "closed") ? error.code : error));
  const local: number = localMachine(Counter).execute({ add: 2 });
  await simulate(async (sim) => {
    const { ada } = await sim.group(Counter, ["ada", "bob", "cyd"]);
    await ada.group.execute({ add: 5 });
  });
  console.log(counted, code, local);
}

main();
