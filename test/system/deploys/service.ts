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

/** From `overload` until `relax`, the member runs long tasks back to back. The reply to `groups` is a `GroupsReport`. */
export type ServiceMessage = "overload" | "relax" | "join-second-group" | "until-online" | "groups";

export interface GroupsReport {
  readonly peer: string;
  readonly groups: readonly {
    readonly id: string;
    readonly incarnation?: string;
    readonly voters: readonly string[];
  }[];
}

const settings = JSON.parse(process.env["SERVICE"] ?? "{}") as Settings;
const { build, dataDir, jobLog, memberLog, formation, bootstrap = "orders:4000" } = settings;
const mosaik: typeof Mosaik = await import(pathToFileURL(build).href);

// Unlike the option, the variable also suits the last release.
if (dataDir === undefined) process.env["MOSAIK_STORAGE"] = "memory";
const network = await mosaik.Network.create("orders", {
  secret: "a secret of the service's own",
  listen: "0.0.0.0:4000",
  bootstrap,
  formation,
  dataDir,
  logger: false,
});
process.once("SIGTERM", () => void network.close().then(() => process.exit()));
// The process ends when its parent is killed.
process.once("disconnect", () => process.exit());
const ledger = network.groups.join("ledger", { expect: 3, machine: ledgerOf(mosaik, false) });
const joinSecondGroup = () => network.collections.join("second", { expect: 3 });
let second = settings.hasSecondGroup === true ? joinSecondGroup() : undefined;
if (jobLog !== undefined) {
  const jobs = network.collections.join("jobs", { expect: 3 }).collection(mosaik.defineQueue<number>("jobs"));
  const handle = async ({ value, signal }: Mosaik.Job<number>): Promise<void> => {
    appendFileSync(jobLog, `${value}\n`);
    await sleep(JOB_MS, undefined, { signal });
  };
  // With one attempt, a job fails if the group loses track of its worker.
  jobs.work(handle, { concurrency: 8, attempts: 1 });
}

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

function reportGroups(): GroupsReport {
  const groups = network.inspect().groups as GroupsReport["groups"];
  return {
    peer: network.peerId,
    groups: groups.map(({ id, incarnation, voters }) => ({ id, incarnation, voters })) as typeof groups,
  };
}

let task: NodeJS.Immediate | undefined;

/** Waiting stands in for computing, so that the overload does not slow the other processes. */
function runTasks(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TASK_MS);
  task = setImmediate(runTasks);
}

process.on("message", async (message: ServiceMessage) => {
  if (message === "overload") task = setImmediate(runTasks);
  if (message === "relax") clearImmediate(task);
  if (message === "join-second-group") second = joinSecondGroup();
  if (message === "until-online") await Promise.all([ledger.when.online(), second?.when.online()]);
  process.send?.(message === "groups" ? reportGroups() : "done");
});

process.send?.("joined");
await network.when.ready();
if (memberLog !== undefined) writeWhileReady(memberLog);
process.send?.("ready");
