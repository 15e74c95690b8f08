import { LIMITS } from "../../../env/index.ts";
import type { Key } from "../../keys.ts";
import type { Store } from "../store.ts";
import { removeWorker } from "./attempts.ts";
import { ALARM, QueueCollection } from "./collection.ts";
import { QueueEdit } from "./edit.ts";
import { laneDueMs } from "./indexes.ts";
import { makeDue } from "./job-lifecycle.ts";
import { FINISHED_SHARE } from "./memory-budget.ts";
import { NO_STARTS } from "./rate-limit.ts";
import type { JobRecord, Retention } from "./records.ts";

/** The leader's `expire` for a queue. @param key - one of `ALARM`, or the id of a worker */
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
  if (worker !== undefined && worker.heardMs + worker.enlistment.leaseMs <= edit.store.timeMs)
    removeWorker(edit, worker, true);
}

function onWallTime(edit: QueueEdit): void {
  const { delayed, finished, failures } = edit.queue.indexes;
  const isDue = ({ wakeAtMs }: JobRecord): boolean => wakeAtMs <= edit.store.nowMs;
  for (const job of delayed.leading(isDue, LIMITS.jobsPerCommandMax)) makeDue(edit, job);
  for (const ended of [finished, failures])
    for (const job of ended.leading(isDue, LIMITS.jobsPerCommandMax)) edit.putJob(job, undefined);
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

/** Drops the oldest done and cancelled jobs while they take more than their share of the queue's or the group's memory. */
export function dropFinished(edit: QueueEdit, { bytesMax }: Retention): void {
  const { store } = edit;
  if (bytesMax > 0) shrink(edit, bytesMax * FINISHED_SHARE);
  const budget = store.bytesMax * FINISHED_SHARE;
  if (store.finishedJobBytes <= budget) return;
  // Finding the queues takes a step for each collection, so it frees a little more than it must.
  const target = budget * (1 - FINISHED_SHARE);
  const queues = [...store.all].filter((one) => one instanceof QueueCollection).sort(byFinishedBytes);
  for (const { name, finishedBytes } of queues) {
    if (store.finishedJobBytes <= target) return;
    shrink(edit.of(name) as QueueEdit, Math.max(0, finishedBytes - (store.finishedJobBytes - target)));
  }
}

function byFinishedBytes(a: QueueCollection, b: QueueCollection): number {
  return b.finishedBytes - a.finishedBytes || (a.name < b.name ? -1 : 1);
}

function shrink(edit: QueueEdit, bytes: number): void {
  while (edit.queue.finishedBytes > bytes) edit.putJob(edit.queue.indexes.finished.first, undefined);
}
