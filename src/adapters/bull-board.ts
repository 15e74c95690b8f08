import { isRejectedJob, type JobState, type Queue } from "../collections/index.ts";
import {
  atEndOfTurn,
  badOption,
  checkBoolean,
  checkFields,
  checkInteger,
  kindOf,
  LIMITS,
  MosaikError,
  wrongCall,
} from "../env/index.ts";
import {
  BoardJob,
  type BoardJobInfo,
  type BoardQueue,
  type BoardRow,
  jobsOrErrors,
  oldestFailures,
  placeholderRow,
  TABS,
  unreadableJob,
} from "./bull-board-jobs.ts";
import { fromBoardOptions } from "./bull-board-options.ts";
import { fromBoardValue } from "./bull-board-values.ts";
import { readIfReady } from "./store-options.ts";

/**
 * Options of `bullBoardAdapter`. On the board:
 *
 * - "Clean all" deletes every job of its tab, and "Empty" deletes the waiting and blocked jobs. Removing a running job
 *   aborts its handler.
 * - "Add job" and "Duplicate" accept the options `jobId`, `delay`, `priority`, `attempts` and `backoff` (in
 *   milliseconds). Their form allows only Bull's names, so the `key` "ada" appears as
 *   `"debounce": { "id": "key:ada" }`.
 * - "Update data" and "Reschedule" keep a job's state, attempts and progress. "Remove unprocessed children" deletes the
 *   jobs that a blocked job waits for, unless they are running.
 * - Schedules are listed with their last time, and can be removed. Their next time appears if this node has them open.
 * - Values that JSON cannot hold appear as `{ "$bigint": "5" }`, or with `$date`, `$bytes`, `$map`, `$set` or
 *   `$number`. You can enter them that way. An ordinary key with such a name gets one more `$`, as in `$$set`.
 * - "Failed" lists the oldest failure first, so that "Retry all" keeps the order of a key.
 * - A job that the codec rejects appears as "(unreadable)", without its id. Use `mosaik jobs` to find, retry or delete
 *   it.
 * - "Retry all" skips unreadable jobs, and those that a `Rejection` has ended.
 * - The board cannot retry a completed or cancelled job, change limits, or create, edit or run a schedule. It shows no
 *   logs or flows.
 */
export type BullBoardOptions<Value> = {
  /** Hides the buttons, and rejects the requests that would change the queue. */
  readonly readOnly?: boolean | undefined;
  /** Returns the title of a job, such as its name. Default: the name of the queue. */
  readonly nameOf?: ((value: Value) => string) | undefined;
};

/** How many jobs "Retry all" and "Promote all" have in flight. */
const BATCH_JOBS = 100;
/** For "Retry all", Bull Board 9 retries pages of this size until it finds nothing new. */
const RETRY_PAGE_JOBS = 100;
const NOT_READY = "This node has no copy of the queue yet, so its jobs are missing here.";

/**
 * Shows a queue in Bull Board: `createBullBoard({ queues: [bullBoardAdapter(BaseAdapter, emails)], serverAdapter })`.
 * Bull Board has no authentication and shows the values of all jobs, so put it behind your own.
 *
 * `blocked` jobs appear under "Waiting Children". `cancelled` jobs appear at the end of "Completed", so that "Retry
 * all" never runs them. `BullBoardOptions` explains each button.
 *
 * @param Base - `BaseAdapter` of `@bull-board/api`
 * @throws `bad-option`
 */
export function bullBoardAdapter<Adapter extends object, Value>(
  Base: { readonly prototype: Adapter },
  // biome-ignore lint/suspicious/noExplicitAny: these types are invariant, and the board accepts every queue
  queue: Queue<Value, any, any, any>,
  options: BullBoardOptions<Value> = {},
): Adapter {
  if (typeof (Base?.prototype as { format?: unknown } | undefined)?.format !== "function")
    throw badOption("Base", `must be the class \`BaseAdapter\` of @bull-board/api, got ${kindOf(Base)}`);
  if (typeof queue?.jobs !== "function")
    throw badOption("queue", `must be a queue from \`group.collection(defineQueue(name))\`, got ${kindOf(queue)}`);
  checkFields(options, "options", ["readOnly", "nameOf"], { readOnlyMode: "use `readOnly`" });
  const { readOnly = false, nameOf } = options;
  checkBoolean("readOnly", readOnly);
  if (nameOf !== undefined && typeof nameOf !== "function")
    throw badOption("nameOf", `must be a function, got ${kindOf(nameOf)}`);
  const Constructor = Base as unknown as new (type: string, options: object) => Adapter;
  // With the type "bullmq", the board would look for flows in Redis.
  const base = new Constructor("bull", { readOnlyMode: readOnly, allowCompletedRetries: false });
  const view = queue as BoardQueue;
  return Object.assign(base, queueReads(view), jobReads(view, nameOf), actions(view, nameOf), MISSING_FEATURES);
}

/** The board lists all its queues in one response, so these do not fail while this member is not ready. */
function queueReads(queue: BoardQueue): object {
  const isReady = (): boolean => readIfReady(() => queue.isPaused) !== undefined;
  return {
    getName: () => queue.name,
    getDisplayName: () => (isReady() ? "" : `${queue.name} (not ready)`),
    getDescription: () => (isReady() ? "" : NOT_READY),
    getStatuses: () => ["latest", ...TABS.keys()],
    getJobStatuses: () => [...TABS.keys()],
    async getJobCounts() {
      const counts = readIfReady(() => queue.counts);
      const sumOf = (states: readonly JobState[]) => states.reduce((sum, state) => sum + (counts?.[state] ?? 0), 0);
      return { paused: 0, prioritized: 0, ...Object.fromEntries([...TABS].map(([tab, all]) => [tab, sumOf(all)])) };
    },
    getJobSchedulersCount: async () => readIfReady(() => queue.schedules().length) ?? 0,
    getJobSchedulers: async () =>
      (readIfReady(() => queue.schedules()) ?? []).map(({ id, lastAtMs, nextAtMs }) => ({
        id,
        name: id,
        lastRun: lastAtMs,
        next: nextAtMs,
      })),
    getWorkers: async () =>
      readIfReady(() => queue.workers)?.map(({ peer, running, concurrency }, at) => ({
        id: String(at),
        name: peer,
        addr: `${running} of ${concurrency} running`,
        age: 0,
      })) ?? null,
  };
}

function jobReads(queue: BoardQueue, nameOf: BullBoardOptions<never>["nameOf"]): object {
  // "Retry all" asks for a page in the same way as a listing, but only a listing calls `isPaused` in that tick.
  let isListing = false;
  // Only "Retry all" retries the rows of a page, so they stay safe even if it shares its tick with a listing.
  const rowOf = (job: BoardJobInfo): BoardRow =>
    Object.assign(new BoardJob(queue, job, nameOf), isRejected(job) && { retry: async () => {} });
  const pageOf = (tab: string, start: number, count: number): BoardRow[] => {
    const rows: BoardRow[] = [];
    // Skipped jobs would count as retried, and a page full of them would hide the others.
    const isRetryPage = tab === "failed" && !isListing && count === RETRY_PAGE_JOBS;
    let offset = start;
    for (const state of TABS.get(tab) ?? []) {
      // "Retry all" follows this order, which must not reverse the jobs of a key.
      const jobs = state === "failed" ? oldestFailures(queue, offset, count) : jobsOrErrors(queue, state, offset);
      for (const job of jobs) {
        if (isRetryPage && (job instanceof Error || isRejected(job))) continue;
        rows.push(job instanceof Error ? placeholderRow("(unreadable)", job.message) : rowOf(job));
        if (rows.length >= count) return rows;
      }
      offset = Math.max(0, offset - queue.counts[state]);
    }
    return rows;
  };
  return {
    async isPaused() {
      isListing = true;
      atEndOfTurn(() => (isListing = false));
      return readIfReady(() => queue.isPaused) ?? false;
    },
    async getJob(id: string) {
      try {
        const job = queue.get(id);
        return job && new BoardJob(queue, job, nameOf);
      } catch (cause) {
        // These errors are about the id or this member, and not about the job.
        if (MosaikError.is(cause, "bad-option") || readIfReady(() => queue.isPaused) === undefined) throw cause;
        return unreadableJob(queue, id, cause);
      }
    },
    async getJobs(tabs: readonly string[], start?: number, end?: number) {
      // For "Retry all", Bull Board 5 and 6 ask for all jobs and retry them concurrently. They get one row that does
      // the work in batches.
      if (start === undefined || end === undefined) return tabs.map((tab) => ({ retry: () => retryTab(queue, tab) }));
      const count = checkInteger("jobsPerPage", end - start + 1, 1, LIMITS.boardPageJobsMax);
      if (!Number.isSafeInteger(start) || start < 0) throw badOption("page", "must be a positive integer");
      return readIfReady(() => tabs.flatMap((tab) => pageOf(tab, start, count))) ?? [];
    },
  };
}

function actions(queue: BoardQueue, nameOf: BullBoardOptions<never>["nameOf"]): object {
  const clear = async (states: readonly JobState[]): Promise<void> => {
    for (const state of states) await queue.clear({ state });
  };
  return {
    pause: async () => void (await queue.pause()),
    resume: async () => void (await queue.resume()),
    removeJobScheduler: async (id: string) => (await queue.unschedule(id)).result,
    promoteAll: () => retryAll(queue, "delayed"),
    async clean(tab: string) {
      const states = TABS.get(tab);
      if (states === undefined)
        throw badOption("status", `must be one of ${[...TABS.keys()].join(", ")}, got ${kindOf(tab)}`);
      await clear(states);
    },
    // Blocked jobs go first, because deleting the jobs that they wait for would start or fail them.
    empty: () => clear(["blocked", "waiting"]),
    async obliterate({ force = false } = {}) {
      // Bull Board recognizes this text, and then offers `force`.
      if (!force && queue.counts.running > 0) throw new Error("Cannot obliterate queue with active jobs");
      // `clear()` without a state would also make `follow` add all items of its list again.
      await clear(["blocked", "delayed", "waiting", "running", "failed", "cancelled", "done"]);
    },
    async addJob(_name: string, data: unknown, options: Record<string, unknown> = {}) {
      const { id, isNew } = (await queue.add(fromBoardValue(data), fromBoardOptions(options))).result;
      if (!isNew) throw badOption("jobId", `must be unused, but job \`${id}\` has not ended yet`);
      const job = queue.get(id);
      // The job may have ended and been dropped already.
      return job === undefined ? placeholderRow(queue.name) : new BoardJob(queue, job, nameOf);
    },
  };
}

async function retryTab(queue: BoardQueue, tab: string): Promise<void> {
  if (tab !== "failed") throw wrongCall("retry", `the jobs must be failed, but are ${tab}`);
  await retryAll(queue, "failed");
}

async function retryAll(queue: BoardQueue, state: "failed" | "delayed"): Promise<void> {
  // `retry` would also restart a job that was cancelled or rejected after the loop began.
  const retry = async (id: string) => {
    const job = queue.get(id);
    return job?.state === state && !isRejected(job) && queue.retry(id);
  };
  const ids: string[] = [];
  for (const job of jobsOrErrors(queue, state)) if (!(job instanceof Error)) ids.push(job.id);
  // Failed jobs are listed latest first.
  if (state === "failed") ids.reverse();
  for (let at = 0; at < ids.length; at += BATCH_JOBS) await Promise.all(ids.slice(at, at + BATCH_JOBS).map(retry));
}

function isRejected(job: BoardJobInfo): boolean {
  return job.state === "failed" && isRejectedJob(job.failure);
}

const unsupported = (method: string, fix: string) => async (): Promise<never> => {
  throw wrongCall(method, fix);
};

const MISSING_FEATURES = {
  getJobLogs: async () => [],
  getGlobalConcurrency: async () => null,
  createJobScheduler: unsupported("createJobScheduler", "schedules are created in code: call `queue.schedule`"),
  getMetrics: unsupported("getMetrics", "mosaik reports its metrics to Prometheus"),
  getRedisInfo: unsupported("getRedisInfo", "this queue does not use Redis: set `hideRedisDetails` in `uiConfig`"),
  setGlobalConcurrency: unsupported("setGlobalConcurrency", "limits are set in code: pass `limit` to `defineQueue`"),
};
