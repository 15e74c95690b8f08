// A program of the README of version 0.1.0. Later versions must compile and run it.
import { Network } from "mosaik";

const network = await Network.create("billing", { secret: process.env["MOSAIK_SECRET"], bootstrap: "billing-0:7000" });
const cron = network.groups.join("nightly-invoices", { expect: 3 });
await cron.whileLeader(async ({ term, signal }) => {
  // Runs on one node at a time. `signal` aborts when it no longer leads; hand `term` to whatever you write to, so that it can refuse older ones.
  while (!signal.aborted) {
    await network.clock.sleep(60_000, { signal });
    console.log(`leading in term ${term}`);
  }
});
