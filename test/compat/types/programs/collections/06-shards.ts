// One owner for each of sixteen partitions, spread over the nodes that are there.
import { defineLocks, Network } from "mosaik";

const network = await Network.create("ingest", { secret: process.env["MOSAIK_SECRET"], bootstrap: "ingest-0:7000" });
const owners = network.collections.join("ingest", { expect: 3 }).collection(defineLocks<number>("partitions"));
await Promise.all(
  Array.from({ length: 16 }, async (_, partition) => {
    for (;;) await owners.run(partition, ({ signal, token }) => consume(partition, token, signal)).catch(console.error);
  }),
);
async function consume(partition: number, epoch: number, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    console.log(partition, epoch);
    await network.clock.sleep(1_000, { signal });
  }
}
