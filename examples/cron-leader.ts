// Leader election for a nightly job. Only the leader runs the job, and it stops as soon as it loses leadership.
//
//   node --import tsx examples/cron-leader.ts
//
// By default this forms a single-node group. For three nodes, set MOSAIK_EXPECT=3 and the same MOSAIK_SECRET on each, and set MOSAIK_BOOTSTRAP to
// the host:port of a running node.
import { Network } from "mosaik";

const network = await Network.fromEnv("billing");
process.once("SIGTERM", () => void network.close());

const cron = network.groups.join("nightly-invoices");
const everyMs = Number(process.env["CRON_EVERY_MS"] ?? 1_000);

async function sendInvoices({ term, signal }: { term: number; signal: AbortSignal }): Promise<void> {
  while (!signal.aborted) {
    // Use `term` as a fencing token: if your database rejects terms below the highest it has seen, a stale leader can do no harm.
    console.log(`invoices, in term ${term}`);
    await network.clock.sleep(everyMs, { signal });
  }
}

// With `onError`, the job starts again after an error, on a different node if there is one.
await cron.whileLeader(sendInvoices, { onError: console.error }); // resolves when the network closes
