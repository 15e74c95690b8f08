import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type * as Mosaik from "../../../src/index.ts";
import { ledgerOf } from "../../compat/upgrade/ledger.ts";
import type { Settings } from "./cluster.ts";

// A member of the service, as its users write it. It says when it is ready, and closes on SIGTERM.

/** Shorter than the grace period of `network.close()`, so no job is handed back after it has started. */
const JOB_MS = 1_500;

const { build, dataDir, jobLog } = JSON.parse(process.env["SERVICE"] ?? "{}") as Settings;
const mosaik: typeof Mosaik = await import(pathToFileURL(build).href);

const network = await mosaik.Network.create("orders", {
  secret: "a secret of the service's own",
  listen: "0.0.0.0:4000",
  bootstrap: "orders:4000",
  dataDir,
  logger: false,
});
process.once("SIGTERM", () => void network.close().then(() => process.exit()));
// The process ends when its parent is killed.
process.once("disconnect", () => process.exit());
network.groups.join("ledger", { expect: 3, machine: ledgerOf(mosaik, false) });
if (jobLog !== undefined) {
  const jobs = network.collections.join("jobs", { expect: 3 }).collection(mosaik.defineQueue<number>("jobs"));
  const handle = async ({ value, signal }: Mosaik.Job<number>): Promise<void> => {
    appendFileSync(jobLog, `${value}\n`);
    await sleep(JOB_MS, undefined, { signal });
  };
  // With one attempt, a job fails if the group loses track of its worker.
  jobs.work(handle, { concurrency: 8, attempts: 1 });
}
await network.when.ready();
process.send?.("ready");
