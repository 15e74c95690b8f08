// Written against version 0.13.0. The next version must compile and run it unchanged, or give an upgrade step.
import { defineQueue, Network, Rejection } from "mosaik";

const network = await Network.create("shop", { expect: 1, listen: "127.0.0.1:0", logger: false });
const group = network.collections.join("jobs");
const steps = group.collection(defineQueue<null>("steps"));

const after = [{ queue: "steps", id: "charge" }];
await steps.add(null, { id: "charge" });
await steps.add(null, { id: "ship", after });
await steps.add(null, { id: "apology", after, runAfterFailure: true });

let hasFunds = false;
steps.work(({ id }) => {
  if (id === "charge" && !hasFunds) throw new Rejection("card-declined");
});
await group.when.matches(() => steps.counts.done + steps.counts.failed === 3);
console.log(`ship ${steps.get("ship")?.failure?.reason}, apology ${steps.get("apology")?.state}`);

// A retried job waits for the retry of the job that has failed it.
hasFunds = true;
for (const id of ["ship", "charge"]) await steps.retry(id);
await group.when.matches(() => steps.counts.done + steps.counts.failed === 3);
console.log(`ship ${steps.get("ship")?.state}`);
await network.close();
