import { LIMITS } from "../../../env/index.ts";
import type { Key } from "../../keys.ts";
import type { Store } from "../store.ts";
import { removeWorker } from "./attempts.ts";
import { ALARM, QueueCollection } from "./collection.ts";
import { dropJob } from "./dependencies.ts";
import { QueueEdit } from "./edit.ts";
import { laneDueMs } from "./indexes.ts";
import { makeDue } from "./job-lifecycle.ts";
import { ceilingBytesMax, FINISHED_SHARE } from "./memory-budget.ts";
import { NO_STARTS } from "./rate-limit.ts";
import type { JobRecord, KeepCounts, Retention } from "./records.ts";

/**
 * Done jobs keep this share of the group even above the ceiling, so that their results can still be read in a group
 * that maps have nearly filled.
 */
const LATEST_SHARE = 1 / 256;

/**
 * The leader's `expire` for a queue.
 *
 * @param key - one of `ALARM`, or the id of a worker
 */
export function expireInQueue(store: Store, name: string, key: Key): void {
  QueueEdit.run(store, name, (edit) => {
    if (typeof key === "number") return expireWorker(edit, key);
    if (key === ALARM.wall) onWallTime(edit);
    else onGroupTime(edit);
    edit.queue.setAlarms(store, true);
  });
}

function expireWorker(edit: QueueEdit, id: number): void {
  const worker = edit.queue.worker(id);
  if (worker === undefined || worker.heardMs + worker.enlistment.leaseMs > edit.store.timeMs) return;
  removeWorker(edit, worker, true);
  dropBeyondCounts(edit, worker.enlistment.keepCounts);
}

function onWallTime(edit: QueueEdit): void {
  const { delayed, finished, failures } = edit.queue.indexes;
  const isDue = ({ wakeAtMs }: JobRecord): boolean => wakeAtMs <= edit.store.nowMs;
  for (const job of delayed.leading(isDue, LIMITS.jobsPerCommandMax)) makeDue(edit, job);
  for (const ended of [finished, failures])
    for (const job of ended.leading(isDue, LIMITS.jobsPerCommandMax)) dropJob(edit, job);
}

function onGroupTime(edit: QueueEdit): void {
  const { queue, store } = edit;
  const { timedLanes, outcomes } = queue.indexes;
  for (const { key } of timedLanes.leading((lane) => laneDueMs(lane) <= store.timeMs, LIMITS.jobsPerCommandMax))
    edit.updateLane(key, { restsUntilMs: 0 });
  for (const waiter of outcomes.leading(({ dueMs }) => dueMs <= store.timeMs, LIMITS.jobsPerCommandMax))
    edit.put(waiter, undefined);
  if (queue.starts.endsMs <= store.timeMs) queue.starts = NO_STARTS;
  if (queue.pausedUntilMs > 0 && queue.pausedUntilMs <= store.timeMs) queue.setPaused(false, store.position);
}

/** Whether a queue has more ended jobs than it is to keep. Those that another job waits for do not count. */
export function exceedsCounts({ indexes }: QueueCollection, counts: KeepCounts | undefined): boolean {
  return counts !== undefined && (indexes.finished.size > counts.done || indexes.failures.size > counts.failed);
}

/**
 * Drops the oldest ended jobs beyond their counts. After a deploy has lowered those, a worker repeats this until all
 * are gone.
 */
export function dropBeyondCounts(edit: QueueEdit, counts: KeepCounts | undefined): void {
  if (counts === undefined) return;
  const { queue } = edit;
  const { done, cancelled, failed, finished, failures } = queue.indexes;
  for (let steps = 2 * LIMITS.jobsPerCommandMax; steps > 0 && exceedsCounts(queue, counts); steps--) {
    const isDone = finished.size > counts.done;
    const oldest = isDone ? olderOf(done.first, cancelled.first) : (failed.first as JobRecord);
    // The other two indexes have only the jobs that may be dropped, but their order depends on the clocks and retention
    // of the workers.
    const isKept = queue.edgesOf(oldest.id, 1).length > 0;
    dropJob(edit, isKept ? ((isDone ? finished : failures).first as JobRecord) : oldest);
  }
}

function olderOf(a: JobRecord | undefined, b: JobRecord | undefined): JobRecord {
  return (a === undefined || (b !== undefined && b.order < a.order) ? b : a) as JobRecord;
}

/**
 * Drops the oldest ended jobs beyond their counts, and the oldest done and cancelled ones beyond their share of the
 * queue's or the group's memory.
 */
export function dropFinished(
  edit: QueueEdit,
  { bytesMax, keepCounts }: Pick<Retention, "bytesMax" | "keepCounts">,
): void {
  const { store, queue } = edit;
  dropBeyondCounts(edit, keepCounts);
  if (bytesMax > 0) shrink(edit, shareOf(store, bytesMax, 2 * bytesMax - queue.backlogBytes));
  const otherBytes = store.keptBytes - store.finishedJobBytes;
  const latestBytes = Math.min(store.bytesMax * LATEST_SHARE, (store.bytesMax - otherBytes) / 2);
  const budget = shareOf(store, store.bytesMax, Math.max(ceilingBytesMax(store.bytesMax) - otherBytes, latestBytes));
  if (store.finishedJobBytes <= budget) return;
  // Finding the queues takes a step for each collection, so it frees a little more than it must.
  const target = budget * (1 - FINISHED_SHARE);
  const queues = [...store.all].filter((one) => one instanceof QueueCollection).sort(byFinishedBytes);
  for (const { name, finishedBytes } of queues) {
    if (store.finishedJobBytes <= target) return;
    shrink(edit.of(name) as QueueEdit, Math.max(0, finishedBytes - (store.finishedJobBytes - target)));
  }
}

/**
 * Called after an operation that has grown a queue.
 *
 * @param bytesMax - the queue's limit, if the operation carries it
 */
export function dropFinishedAfterGrowth(edit: QueueEdit, bytesMax = 0): void {
  if (edit.store.version >= 3) dropFinished(edit, { bytesMax: bytesMax || edit.queue.workersBytesMax });
}

/** @param leftBytes - what the backlog has left below the ceiling */
function shareOf({ version }: Store, bytesMax: number, leftBytes: number): number {
  const share = bytesMax * FINISHED_SHARE;
  return version < 3 ? share : Math.min(share, Math.max(0, leftBytes));
}

function byFinishedBytes(a: QueueCollection, b: QueueCollection): number {
  return b.finishedBytes - a.finishedBytes || (a.name < b.name ? -1 : 1);
}

function shrink(edit: QueueEdit, bytes: number): void {
  while (edit.queue.finishedBytes > bytes) dropJob(edit, edit.queue.indexes.finished.first as JobRecord);
}
