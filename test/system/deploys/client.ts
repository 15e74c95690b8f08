import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type * as Mosaik from "../../../src/index.ts";
import { ledgerOf, type Page } from "../../compat/upgrade/ledger.ts";
import type { Settings } from "./cluster.ts";

// A client that writes and adds jobs at a steady pace, whatever happens to the service, and reports the results at the end.

export interface Report {
  readonly acknowledged: number;
  readonly slowestMs: number;
  /** The errors of requests that failed outside a full stop, and the acknowledged writes and jobs that are missing or not done. */
  readonly failures: readonly string[];
  /** Undefined if the group has no write of this client. */
  readonly page: Page | undefined;
  /** The writes of all clients and members. */
  readonly pages: Readonly<Record<string, Page>>;
}

/** `read` does a strong read in each group. Requests that are in flight at any time between `full-stop` and `back` may fail. */
export type ClientMessage = "read" | "full-stop" | "back" | "end";

const WRITES_PER_SECOND = 80;
const JOBS_PER_SECOND = 8;
const TIMEOUT_MS = 10_000;
/** Covers the backlog of a full stop, and the lease of a lost worker. */
const DRAIN_MS = 30_000;
const CLIENT = "client";

const { build, jobLog, bootstrap = "orders:4000" } = JSON.parse(process.env["SERVICE"] ?? "{}") as Settings;
const mosaik: typeof Mosaik = await import(pathToFileURL(build).href);
const network = await mosaik.Network.create("orders", {
  secret: "a secret of the service's own",
  listen: "0.0.0.0:4000",
  bootstrap,
  logger: false,
});
process.once("disconnect", () => process.exit());
const group = network.groups.join("ledger", { leadership: "observer", machine: ledgerOf(mosaik, false) });
const jobGroup = jobLog === undefined ? undefined : network.collections.join("jobs", { leadership: "observer" });
const jobs = jobGroup?.collection(mosaik.defineQueue<number>("jobs"));
await Promise.all([group.when.online(), jobGroup?.when.online()]);

const failures: string[] = [];
const pending = new Set<Promise<void>>();
const timers: NodeJS.Timeout[] = [];
const fullStop = { fromMs: Number.POSITIVE_INFINITY, untilMs: Number.POSITIVE_INFINITY };
let slowestMs = 0;

/** Sends numbered requests until the end. Returns a list that grows by the number of each acknowledged one. */
function keepSending(what: string, perSecond: number, send: (number: number) => Promise<unknown>): readonly number[] {
  const acknowledged: number[] = [];
  const request = async (number: number): Promise<void> => {
    const startMs = performance.now();
    const isInFullStop = (): boolean => performance.now() >= fullStop.fromMs && startMs <= fullStop.untilMs;
    try {
      await send(number);
      acknowledged.push(number);
      if (!isInFullStop()) slowestMs = Math.max(slowestMs, Math.round(performance.now() - startMs));
    } catch (cause) {
      if (!isInFullStop()) failures.push(`${what} ${number}: ${(cause as Error).message}`);
    }
  };
  let sent = 0;
  const timer = setInterval(() => {
    const sending = request(++sent).finally(() => pending.delete(sending));
    pending.add(sending);
  }, 1_000 / perSecond);
  timers.push(timer);
  return acknowledged;
}

const options = { timeoutMs: TIMEOUT_MS };
const written = keepSending("write", WRITES_PER_SECOND, (number) =>
  group.execute({ note: { client: CLIENT, number } }, options),
);
const added =
  jobs === undefined
    ? []
    : keepSending("job", JOBS_PER_SECOND, (number) => jobs.add(number, { ...options, id: `${number}` }));

async function checkJobs(): Promise<void> {
  const untilMs = performance.now() + DRAIN_MS;
  const isOpen = (number: number): boolean => jobs?.get(`${number}`)?.endedAtMs === undefined;
  while (added.some(isOpen) && performance.now() < untilMs) await sleep(100);
  for (const number of added) {
    const job = jobs?.get(`${number}`);
    if (job?.state !== "done") failures.push(`job ${number} is ${job?.state ?? "lost"}: ${job?.failure?.reason}`);
  }
}

async function end(): Promise<void> {
  for (const timer of timers) clearInterval(timer);
  await Promise.all(pending);
  await checkJobs();
  const { result } = await group.query("pages", options).catch((cause: Error) => {
    failures.push(`the final read: ${cause.message}`);
    return { result: {} };
  });
  const pages = result as Record<string, Page>;
  const page = pages[CLIENT];
  // A write that failed in a full stop may have been applied, so equal counts would not rule out a loss.
  const lost = written.find((number) => page !== undefined && number > page.upTo && !page.ahead.includes(number));
  if (lost !== undefined) failures.push(`write ${lost} was acknowledged, and is lost`);
  const report: Report = { acknowledged: written.length, slowestMs, failures, page, pages };
  process.send?.(report, () => void network.close().then(() => process.exit()));
}

async function read(): Promise<void> {
  try {
    await Promise.all([group.query("pages", options), jobGroup?.sync(options)]);
  } catch (cause) {
    failures.push(`strong read: ${(cause as Error).message}`);
  }
}

process.on("message", async (message: ClientMessage) => {
  if (message === "end") return end();
  if (message === "read") await read();
  else fullStop[message === "full-stop" ? "fromMs" : "untilMs"] = performance.now();
  process.send?.("done");
});
process.send?.("ready");
