// Written against version 0.6.0. Later versions must compile and run it unchanged.
import { defineMap } from "mosaik";
import { simulate } from "mosaik/sim";

const Visits = defineMap<string, number>("visits");

let starts = 0;
let count: number | undefined;
await simulate(
  async (sim) => {
    const { ada } = await sim.app(["ada"], (network) => {
      starts++;
      return network.collections.join("site", { expect: 1 }).collection(Visits);
    });
    await ada.run((visits) => visits.increment("home"));
    ada.crash();
    await ada.restart();
    await ada.run((visits) => visits.increment("home"));
    count = await ada.run((visits) => visits.get("home"));
  },
  { seeds: 1 },
);
console.log(`${starts} starts, ${count} visits`);
