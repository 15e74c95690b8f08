import { backoffMs, LIMITS } from "../../../env/index.ts";
import type { EndedAttempt } from "../store.ts";
import type { QueueCollection } from "./collection.ts";
import type { QueueEdit } from "./edit.ts";
import { deleteJob, endJob, replaceJob, requeue } from "./job-lifecycle.ts";
import { drainRoom, recordBytes, withDetailIfRoom } from "./memory-budget.ts";
import { nextStartMs, startsLeft, withStarts } from "./rate-limit.ts";
import {
  JobDraft,
  type JobRecord,
  type LaneRecord,
  NO_PLACE,
  type Registration,
  type SlotRecord,
  type StoredAttempt,
  type StoredFailure,
  type WorkerRecord,
} from "./records.ts";

// How jobs are taken, and what becomes of them when an attempt ends.

/**
 * The wait before the next attempt, unless the worker has its own. Members must agree on it, so it changes only with
 * the state machine's version.
 */
export const JOB_BACKOFF = { firstMs: 1_000, maxMs: 3_600_000 } as const;
/** The result was awaited, but did not fit into the group. */
const NO_ROOM: StoredFailure = { reason: "group-full", detail: "" };
export const WORKER_LOST: StoredFailure = { reason: "worker-lost", detail: "" };

export type AttemptOutcome =
  | { readonly type: "done"; readonly result: string }
  /** The job is tried again after `delayMs` if it has attempts left, unless the failure `isFinal`. */
  | { readonly type: "failed"; readonly failure: StoredFailure; readonly delayMs: number; readonly isFinal: boolean }
  /** The attempt does not count. */
  | { readonly type: "postponed"; readonly delayMs: number }
  /** The attempt does not count, and the job keeps its place. */
  | { readonly type: "returned" };

/** The size of an outcome's result or failure. */
export function outcomeBytes(outcome: AttemptOutcome | undefined): number {
  return outcome?.type === "done"
    ? outcome.result.length
    : outcome?.type === "failed"
      ? outcome.failure.detail.length
      : 0;
}

/** How many jobs the queue's own limits let a worker start now. */
export function startsAllowed(queue: QueueCollection, { limit }: Registration, timeMs: number): number {
  if (queue.isPaused) return 0;
  const free = limit.running === 0 ? Number.POSITIVE_INFINITY : limit.running - queue.indexes.slots.size;
  return Math.max(0, Math.min(free, startsLeft(queue.starts, limit.rate, timeMs)));
}

/**
 * Starts up to `wanted` jobs.
 *
 * @returns how many
 */
export function takeJobs(edit: QueueEdit, registration: Registration, wanted: number): number {
  const { store, queue } = edit;
  const max = Math.min(wanted, startsAllowed(queue, registration, store.timeMs));
  const attempt = { token: store.position, worker: registration.id, peer: registration.peer, startedAtMs: store.nowMs };
  let count = 0;
  for (let steps = LIMITS.jobsPerCommandMax; steps > 0 && count < max; steps--) {
    const next = queue.nextReady(store.version);
    if (next === undefined) break;
    if (next.type === "job") start(edit, next, attempt, count++);
    else if (next.isParked) edit.updateLane(next.key, { isParked: false });
    else if (store.version >= 3 && isBehindPlainJob(queue, next)) edit.updateLane(next.key, { isParked: true });
    else if (startInLane(edit, next, registration, attempt, count)) count++;
  }
  queue.starts = withStarts(queue.starts, registration.limit.rate, store.timeMs, count);
  return count;
}

/** Whether a job without a key, and of the same priority, became due before the lane's first job. */
function isBehindPlainJob(queue: QueueCollection, { key, priority }: LaneRecord): boolean {
  const { first } = queue.indexes.ready;
  return first?.priority === priority && first.order < (queue.headOf(key) as JobRecord).dueOrder;
}

/**
 * A lane does not know its limits, so it may be ready although this worker's limits are reached. It is then only set
 * aside.
 */
function startInLane(
  edit: QueueEdit,
  lane: LaneRecord,
  { limitPerKey }: Registration,
  attempt: StoredAttempt,
  index: number,
): boolean {
  const { timeMs } = edit.store;
  const { rate } = limitPerKey;
  const runningMax = limitPerKey.running || Number.POSITIVE_INFINITY;
  const starts = lane.running < runningMax && startsLeft(lane.starts, rate, timeMs) > 0 ? 1 : 0;
  if (starts > 0) start(edit, edit.queue.headOf(lane.key) as JobRecord, attempt, index);
  const window = withStarts(lane.starts, rate, timeMs, starts);
  const nextMs = nextStartMs(window, rate);
  edit.updateLane(lane.key, {
    running: starts,
    starts: window,
    isFull: lane.running + starts >= runningMax,
    restsUntilMs: nextMs > timeMs ? nextMs : 0,
    yields: true,
  });
  return starts > 0;
}

function start(edit: QueueEdit, known: JobRecord, attempt: StoredAttempt, index: number): void {
  const job = new JobDraft(known);
  job.state = "running";
  job.attempts++;
  job.attempt = attempt;
  edit.putJob(known, job);
  const { worker, token } = attempt;
  edit.put(undefined, { type: "slot", worker, token, index, id: job.id, lane: job.lane });
}

export function releaseSlot(edit: QueueEdit, slot: SlotRecord): void {
  edit.put(slot, undefined);
  edit.queue.movedAt = edit.store.position;
  if (slot.lane !== undefined) edit.updateLane(slot.lane, { running: -1, isFull: false });
}

/** The job's own setting wins over the worker's. */
export function attemptsMax({ extras }: JobRecord, worker: Pick<Registration, "attempts">): number {
  return extras?.attempts || worker.attempts;
}

/** Passes the end of a running job's attempt to the store's `attemptObserver`. */
export function reportAttempt(
  { store, queue }: QueueEdit,
  job: JobRecord,
  { result, isLast, reason }: Pick<EndedAttempt, "result" | "isLast" | "reason">,
): void {
  const [startedAt, endedAt] = [job.attempt?.token ?? 0, store.position];
  store.attemptObserver?.({
    queue: queue.name,
    id: job.id,
    attempt: job.attempts,
    result,
    isLast,
    reason,
    startedAt,
    endedAt,
  });
}

/** Records the outcome of a running job. It needs no room: what does not fit is left out. */
export function endAttempt(edit: QueueEdit, job: JobRecord, outcome: AttemptOutcome, registration: Registration): void {
  const { store, queue } = edit;
  const copies = 1 + queue.waitersOf(job.id).length;
  if (outcome.type === "returned") return putBack(edit, job, undefined, undefined, registration);
  if (outcome.type === "postponed") return putBack(edit, job, outcome.delayMs, undefined, registration);
  if (outcome.type === "done") {
    const { result } = outcome;
    const fits = result === "" || store.keptBytes + copies * result.length <= store.bytesMax;
    const isAwaited = copies > 1 || queue.edgesOf(job.id, 1).length > 0;
    if (isAwaited && !(fits && mayKeepResult(edit, job, result, registration)))
      return endAttempt(edit, job, lossOf(job, NO_ROOM), registration);
    reportAttempt(edit, job, { result: "done", isLast: true });
    const ended = endJob(edit, job, { state: "done", result }, registration);
    if (!fits && ended !== undefined) deleteJob(edit, ended);
    return;
  }
  const failure = withDetailIfRoom(edit, job, outcome.failure, registration.bytesMax);
  const isLast = outcome.isFinal || job.attempts >= attemptsMax(job, registration);
  const result = outcome.isFinal ? "rejected" : failure.reason === WORKER_LOST.reason ? "lost" : "failed";
  reportAttempt(edit, job, { result, isLast, reason: failure.reason });
  if (isLast) endJob(edit, job, { state: "failed", failure }, registration);
  else putBack(edit, job, outcome.delayMs, failure, registration);
}

/**
 * An awaited result cannot be dropped early, so it needs room. A job that only `run` awaits makes some, because it
 * leaves the backlog.
 */
function mayKeepResult(
  { store, queue }: QueueEdit,
  job: JobRecord,
  result: string,
  { bytesMax }: Registration,
): boolean {
  if (store.version < 3) return true;
  const ofJob = queue.edgesOf(job.id, 1).length > 0 ? result.length : -recordBytes(job);
  return ofJob + queue.waitersOf(job.id).length * result.length <= Math.max(0, drainRoom(store, queue, bytesMax));
}

/**
 * @param delayMs - undefined if the job was handed back. Otherwise it goes behind the others, or a few could starve the
 * rest
 * @param failure - undefined if the attempt does not count
 */
function putBack(
  edit: QueueEdit,
  known: JobRecord,
  delayMs: number | undefined,
  failure: StoredFailure | undefined,
  { limitPerKey }: Registration,
): void {
  if (known.next !== undefined) return replaceJob(edit, known, known.next);
  const job = new JobDraft(known);
  job.state = delayMs ? "delayed" : "waiting";
  job.wakeAtMs = delayMs ? edit.store.nowMs + delayMs : 0;
  // Jobs of one key that run concurrently end in any order, so they need not wait for each other's retries.
  const holdsPlace = job.lane !== undefined && (limitPerKey.running === 1 || edit.store.version < 6);
  if (delayMs !== undefined && job.lane !== undefined && !holdsPlace) job.retryOrder = NO_PLACE;
  if (delayMs === 0) requeue(edit, job, holdsPlace);
  if (failure === undefined) job.attempts--;
  else job.failure = failure;
  if (failure === undefined && delayMs !== undefined) edit.queue.postponedAtMs.set(job, edit.store.nowMs);
  edit.putJob(known, job);
}

/** @param isLost - its attempts count as failed. Otherwise they are handed back */
export function removeWorker(edit: QueueEdit, worker: WorkerRecord, isLost: boolean): void {
  const { enlistment } = worker;
  for (const slot of edit.queue.slotsOf(enlistment.id)) {
    const job = edit.queue.entries.get(slot.id);
    if (job?.isRunningAs(slot.token)) endAttempt(edit, job, isLost ? lossOf(job) : HANDED_BACK, enlistment);
    releaseSlot(edit, slot);
  }
  edit.put(worker, undefined);
  edit.store.onUntimed(edit.queue.name, enlistment);
}

export const HANDED_BACK: AttemptOutcome = { type: "returned" };

/** The jitter must be the same on all members, so it comes from the job's order. */
export function lossOf(
  { attempts, order, extras }: Pick<JobRecord, "attempts" | "order" | "extras">,
  failure = WORKER_LOST,
): AttemptOutcome {
  const below = (bound: number): number => (Math.imul(order, 0x9e3779b1) >>> 0) % bound;
  const delayMs = extras?.backoffMs ?? backoffMs(attempts, JOB_BACKOFF, { below });
  return { type: "failed", failure, delayMs, isFinal: false };
}
