import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type * as Mosaik from "../../../src/index.ts";
import { ledgerOf } from "../../compat/upgrade/ledger.ts";
import type { Settings } from "./cluster.ts";

// A member of the service, as its users write it. It says when it is ready, and closes on SIGTERM.

/** Shorter than the grace period of `network.close()`, so no job is handed back after it has started. */
const JOB_MS = 1_500;
const TASK_MS = 500;
const WRITE_EVERY_MS = 100;

/** From `overload` until `relax`, the member runs long tasks back to back. */
export type ServiceMessage = "overload" | "relax";

const { build, dataDir, jobLog, memberLog } = JSON.parse(process.env["SERVICE"] ?? "{}") as Settings;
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
const ledger = network.groups.join("ledger", { expect: 3, machine: ledgerOf(mosaik, false) });
if (jobLog !== undefined) {
  const jobs = network.collections.join("jobs", { expect: 3 }).collection(mosaik.defineQueue<number>("jobs"));
  const handle = async ({ value, signal }: Mosaik.Job<number>): Promise<void> => {
    appendFileSync(jobLog, `${value}\n`);
    await sleep(JOB_MS, undefined, { signal });
  };
  // With one attempt, a job fails if the group loses track of its worker.
  jobs.work(handle, { concurrency: 8, attempts: 1 });
}
process.send?.("joined");
await network.when.ready();
if (memberLog !== undefined) writeWhileReady(memberLog);
process.send?.("ready");

/** Stands in for a load balancer, which sends requests to every member that is ready, whichever group it is in. */
function writeWhileReady(log: string): void {
  const client = network.peerId;
  let sent = 0;
  const write = (): void => {
    if (!network.status().ready) return;
    const [{ incarnation }] = network.inspect().groups as [{ incarnation: string }];
    appendFileSync(log, `ready ${client} ${incarnation}\n`);
    const number = ++sent;
    ledger.execute({ note: { client, number } }).then(
      () => appendFileSync(log, `wrote ${client} ${number}\n`),
      // A closing member fails its writes. The client checks that the service stays available.
      () => {},
    );
  };
  write();
  setInterval(write, WRITE_EVERY_MS);
}

let task: NodeJS.Immediate | undefined;

/** Waiting stands in for computing, so that the overload does not slow the other processes. */
function runTasks(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TASK_MS);
  task = setImmediate(runTasks);
}

process.on("message", (message: ServiceMessage) => {
  if (message === "overload") task = setImmediate(runTasks);
  else clearImmediate(task);
  process.send?.("done");
});
