// Written against version 0.8.0. Later versions must compile and run it unchanged.
import { defineMachine, Network } from "mosaik";
import { checkHistory, recordHistory } from "mosaik/testing";

const First = defineMachine("seats", {
  state: () => ({ taken: [] as string[] }),
  commands: { take: (state, guest: string) => state.taken.push(guest) },
});
const Second = defineMachine("seats", {
  version: 2,
  state: () => ({ holders: [] as string[], waiting: [] as string[] }),
  migrations: {
    2: (state) => {
      state.holders = state.taken;
      delete state.taken;
    },
  },
  commands: { take: (state, guest: string) => state.holders.push(guest) },
  queries: { summary: (state) => `${state.holders} seated, ${state.waiting.length} waiting` },
});

const history: string = recordHistory(First, {
  runs: 20,
  seed: 7,
  commands: (random) => ({ take: random() < 0.5 ? "ada" : "bob" }),
});
checkHistory(Second, history);

const start = () => Network.create("theater", { expect: 1, listen: "127.0.0.1:0", logger: false });
const before = await start();
const seats = before.groups.join("seats", { machine: First });
await seats.execute({ take: "ada" });
const from: Uint8Array[] = [];
for await (const chunk of seats.export()) from.push(chunk);
await before.close();

const after = await start();
console.log((await after.groups.join("seats", { machine: Second, expect: 1, from }).query("summary")).result);
await after.close();
