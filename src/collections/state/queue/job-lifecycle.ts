import {
  blockChildrenAgain,
  dropJob,
  isFailedByParent,
  linkParents,
  place,
  releaseParents,
  setFailedAfter,
  updateChildren,
} from "./dependencies.ts";
import type { QueueEdit } from "./edit.ts";
import { JobDraft, type JobRecord, type JobSpec, NO_PLACE, type Retention, type StoredFailure } from "./records.ts";

// How a job enters the queue, ends and leaves it.

/** How long the outcome of a `run` is kept for a caller that does not confirm it. */
const OUTCOME_MS = 600_000;

export const CANCELLED: StoredFailure = { reason: "cancelled", detail: "" };

export type Ending =
  | { readonly state: "done"; readonly result: string }
  | { readonly state: "failed" | "cancelled"; readonly failure: StoredFailure };

/** @returns false if a job with this id had not ended yet */
export function addJob(edit: QueueEdit, spec: JobSpec, replaces: boolean): boolean {
  const known = edit.queue.entries.get(spec.id);
  if (known === undefined || known.hasEnded) {
    enter(edit, known, newJob(edit, spec));
    return true;
  }
  if (!replaces) return false;
  if (known.state === "running") edit.putJob(known, Object.assign(new JobDraft(known), { next: spec }));
  else replaceJob(edit, known, spec);
  return false;
}

/**
 * Gives a job that has not ended a new value and time, and starts it from its first attempt. It still waits for its
 * `after`.
 */
export function replaceJob(edit: QueueEdit, known: JobRecord, spec: JobSpec): void {
  const job = newJob(edit, spec);
  job.after = known.after;
  job.blockers = known.blockers;
  if (known.failedAfter !== undefined) job.failedAfter = known.failedAfter;
  stamp(edit, job);
  // Otherwise a job that is replaced often would never get its turn.
  if (job.state === "waiting" && known.holdsPlace && known.lane === job.lane) job.order = known.order;
  edit.putJob(known, job);
}

/** Restarts a job that failed or was cancelled, with its progress. */
export function restartJob(edit: QueueEdit, known: JobRecord): void {
  const { id, value, lane, priority, after, progress, serial, extras } = known;
  const dueAtMs = dueAtOnRetry(edit, known);
  enter(edit, known, new JobDraft({ id, value, lane, priority, after, progress, dueAtMs, serial, extras }), true);
  blockChildrenAgain(edit, id);
}

/** Ends the delay of a job. */
export function makeDue(edit: QueueEdit, known: JobRecord): void {
  const job = new JobDraft(known);
  job.state = "waiting";
  job.wakeAtMs = 0;
  requeue(edit, job, known.holdsPlace);
  job.dueAtMs = dueAtOnRetry(edit, known);
  const postponedAtMs = edit.queue.postponedAtMs.get(known);
  if (postponedAtMs !== undefined) edit.queue.postponedAtMs.set(job, postponedAtMs);
  edit.putJob(known, job);
}

/**
 * Puts a job behind those that are due.
 *
 * @param holdsPlace - it stays ahead of the later jobs with its key
 */
export function requeue(edit: QueueEdit, job: JobDraft, holdsPlace: boolean): void {
  if (!holdsPlace) job.order = edit.nextOrder();
  else if (edit.store.version >= 3) job.retryOrder = edit.nextOrder();
  if (job.retryOrder === NO_PLACE) job.retryOrder = job.order;
}

/**
 * `retry` ends a delay early. A time that has passed, or that a handler has seen, stays, because it may be part of an
 * idempotency key.
 */
function dueAtOnRetry({ store }: QueueEdit, { attempt, dueAtMs }: JobRecord): number {
  return attempt === undefined ? Math.min(dueAtMs, store.nowMs) : dueAtMs;
}

/** @returns the ended job, unless its replacement has taken its place */
export function endJob(edit: QueueEdit, known: JobRecord, ending: Ending, keep: Retention): JobRecord | undefined {
  const { store, queue } = edit;
  const job = new JobDraft(known);
  const result = ending.state === "done" ? ending.result : "";
  const failure = ending.state === "done" ? undefined : ending.failure;
  job.state = ending.state;
  job.result = result;
  job.failure = failure ?? known.failure;
  job.order = edit.nextOrder();
  job.endedAtMs = store.nowMs;
  job.wakeAtMs = store.nowMs + (ending.state === "failed" ? keep.keepFailedMs : keep.keepDoneMs);
  job.blockers = 0;
  job.next = undefined;
  if (!isFailedByParent(job)) setFailedAfter(edit, job, []);
  if (ending.state === "cancelled" && known.next !== undefined) {
    // A later `retry` must run the latest value, with its own idempotency key.
    ({ value: job.value, lane: job.lane, priority: job.priority, extras: job.extras } = known.next);
    job.dueAtMs = Math.min(known.next.dueAtMs || store.nowMs, store.nowMs);
    job.progress = "";
    job.serial = serialOf(edit);
  }
  edit.putJob(known, job);
  for (const waiter of queue.waitersOf(job.id)) {
    const { id, caller } = waiter;
    edit.put(waiter, { type: "waiter", id, caller, dueMs: store.timeMs + OUTCOME_MS, result, failure });
  }
  releaseParents(edit, job, job.state === "failed" && store.version >= 6);
  updateChildren(edit, job);
  if (known.next === undefined || ending.state === "cancelled") return job;
  enter(edit, job, newJob(edit, known.next));
  return undefined;
}

/** Cancels a job if it has not ended, and forgets it. */
export function deleteJob(edit: QueueEdit, known: JobRecord): void {
  const job = known.hasEnded ? known : endJob(edit, known, { state: "cancelled", failure: CANCELLED }, KEEP_NOTHING);
  for (const edge of edit.queue.edgesOf(known.id)) edit.put(edge, undefined);
  dropJob(edit, job as JobRecord);
}

const KEEP_NOTHING: Retention = { keepDoneMs: 0, keepFailedMs: 0, bytesMax: 0 };

function newJob(edit: QueueEdit, spec: JobSpec): JobDraft {
  const job = new JobDraft(spec);
  job.serial = serialOf(edit);
  return job;
}

/** Of several jobs that one command adds under the same id, only the last can ever start. */
function serialOf({ store }: QueueEdit): number {
  return store.version >= 3 ? store.position : 0;
}

/**
 * @param ended - the job that had this id before. A job that is added can only wait for earlier ones, so there are no
 * cycles
 */
function enter(edit: QueueEdit, ended: JobRecord | undefined, job: JobDraft, isRetry = false): void {
  if (ended?.state === "failed") releaseParents(edit, ended);
  linkParents(edit, job, isRetry ? ended : undefined);
  stamp(edit, job);
  edit.putJob(ended, job);
}

/** Sets the state and the times of a job that starts from its first attempt. */
function stamp(edit: QueueEdit, job: JobDraft): void {
  const { nowMs } = edit.store;
  job.addedAtMs = nowMs;
  job.dueAtMs ||= nowMs;
  place(edit, job);
}
