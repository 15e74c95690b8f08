// A program of the README of version 0.1.0. Later versions must compile and run it.
import { defineMachine, Network } from "mosaik";

const Counter = defineMachine("counter", {
  state: () => ({ value: 0 }),
  commands: { add: (counter, by: number) => (counter.value += by) },
  queries: { value: (counter) => counter.value },
});

const network = await Network.create("shop", {
  secret: process.env["MOSAIK_SECRET"],
  listen: process.env["MOSAIK_LISTEN"],
  bootstrap: process.env["MOSAIK_BOOTSTRAP"],
});
const counter = network.groups.join("visits", { machine: Counter, expect: Number(process.env["MOSAIK_EXPECT"] ?? 1) });

const { result, position } = await counter.execute({ add: 1 });
console.log(`visit ${result}, at position ${position}; now ${(await counter.query("value")).result}`);
await network.close();
