import type { Operation } from "./command-types.ts";
import { KIND } from "./kind-codes.ts";
import { LayeredStore } from "./layered-store.ts";
import { outrunsFollower } from "./list/list-operations.ts";
import { fits } from "./memory-growth-check.ts";
import { type QueueCollection, queueIn } from "./queue/collection.ts";
import { type AddJob, isAddJob } from "./queue/job-operations.ts";
import {
  ALL_ROOM,
  backlogBytesLeft,
  backlogBytesMax,
  ceilingBytesMax,
  drainRoom,
  type FullBacklog,
  NEW_SCHEDULE_ROOM,
  overdraftBytesMax,
  progressRoomOf,
  type RoomShare,
  UNRESERVED_ROOM,
} from "./queue/memory-budget.ts";
import { isTakeTime } from "./queue/schedule-and-follow-operations.ts";
import { isSave, isWriteAttempt, type WriteAttempt } from "./queue/worker-operations.ts";
import { refuse, type Store } from "./store.ts";
import type { OperationTypes } from "./write-codec.ts";

/**
 * Rejects a command that would grow a backlog beyond its limits. A job's `save` or `finish` has higher ones, or a full
 * queue could not drain.
 */
export function checkBacklog(store: Store, types: OperationTypes, operations: readonly Operation[]): void {
  const grows = operations.find((operation) => isAddJob(operation) || outrunsFollower(store, operation, operations));
  if (grows === undefined) return;
  const own = operations.find(isWriteAttempt)?.collection;
  const limitOf = own === undefined ? backlogBytesMax : overdraftBytesMax;
  const bytesMax = limitOf(store.bytesMax);
  if (!fits(store, types, operations, backlogBytesLeft(store, limitOf)))
    refuseBacklog({ name: grows.collection, bytesMax, of: grows.kind === KIND.list ? "list" : "group" });
  const limited = new Map<string, AddJob[]>();
  for (const operation of operations) {
    if (!isAddJob(operation) || operation.bytesMax === 0) continue;
    const adds = limited.get(operation.collection) ?? [];
    limited.set(operation.collection, adds);
    adds.push(operation);
  }
  for (const [name, adds] of limited) {
    const queueMax = (adds[0] as AddJob).bytesMax * (name === own ? 2 : 1);
    // The memory of an empty queue counts only toward the group's limit.
    const usedBytes = queueIn(store, name)?.backlogBytes ?? -store.kinds[KIND.queue].emptyBytes;
    if (!fits(store, types, adds, queueMax - usedBytes)) refuseBacklog({ name, bytesMax: queueMax, of: "queue" });
  }
}

/**
 * Rejects a command that would grow a queue beyond `drainRoom`, whether by progress, a result, a retry or a schedule.
 * An `add` has lower limits, so it matters here only together with those. Since version 3.
 */
export function checkCeiling(store: Store, types: OperationTypes, operations: readonly Operation[]): void {
  if (operations.every(isAddJob)) return;
  let growthMax = 0;
  for (const operation of operations)
    if (operation.kind === KIND.queue) growthMax += types.of(operation).growthOf?.(store, operation) ?? 0;
  if (growthMax === 0) return;
  let trial: LayeredStore | undefined;
  for (const operation of operations) {
    const { collection: name, kind } = operation;
    if (kind !== KIND.queue || isAddJob(operation)) continue;
    const [queue, bytesMax] = [queueIn(store, name), queueBytesMaxFor(store, operation)];
    const room = Math.max(0, drainRoom(store, queue, bytesMax, roomShareOf(queue, operation)));
    if (growthMax <= room) continue;
    trial ??= tryQueueOperations(store, types, operations);
    const growth = (queueIn(trial, name)?.backlogBytes ?? 0) - (queue?.backlogBytes ?? 0);
    if (growth <= room) continue;
    const fitsGroup = growth <= drainRoom(store, queue, 0, roomShareOf(queue, operation));
    if (fitsGroup) refuseBacklog({ name, bytesMax: 2 * bytesMax, of: "queue" });
    refuseBacklog({ name, bytesMax: ceilingBytesMax(store.bytesMax), of: "group" });
  }
}

function roomShareOf(queue: QueueCollection | undefined, operation: Operation): RoomShare {
  const job = isSave(operation) ? queue?.entries.get(operation.key) : undefined;
  if (queue !== undefined && job !== undefined) return progressRoomOf(queue, job);
  if (!isTakeTime(operation)) return ALL_ROOM;
  return operation.isFirst ? NEW_SCHEDULE_ROOM : UNRESERVED_ROOM;
}

/** The queue's limit, as the schedule or the worker of the attempt has defined it, or else any worker. */
function queueBytesMaxFor(store: Store, operation: Operation): number {
  if (isTakeTime(operation) && operation.bytesMax > 0) return operation.bytesMax;
  const queue = queueIn(store, operation.collection);
  const attempt = isWriteAttempt(operation) ? queue?.entries.get((operation as WriteAttempt).key)?.attempt : undefined;
  return (attempt && queue?.worker(attempt.worker)?.enlistment.bytesMax) ?? queue?.workersBytesMax ?? 0;
}

function tryQueueOperations(store: Store, types: OperationTypes, operations: readonly Operation[]): LayeredStore {
  const trial = new LayeredStore(store, store.client.id);
  for (const operation of operations) if (operation.kind === KIND.queue) types.of(operation).apply(trial, operation);
  return trial;
}

function refuseBacklog(data: FullBacklog): never {
  refuse("backlog", data);
}
