import { LIMITS } from "../../../env/index.ts";
import { KIND } from "../kind-codes.ts";
import { textBytes } from "../memory-costs.ts";
import type { Store } from "../store.ts";
import type { QueueCollection } from "./collection.ts";
import type { JobRecord, JobSpec, QueueRecord, StoredFailure } from "./records.ts";

// What the records of a queue count toward `maxBytes`. A job counts the same in every state, so that taking and ending
// it needs no room. Workers and their slots have limits instead, so that they can start in a full group.
//
// Each kind of growth may use a share of the group's limit:
// - 11/16: `addMany` and followers. They stop first, also at 7/8 of a queue's limit, so that handlers can still `add`.
// - 3/4: `add`, `run`, and a `push` that a followed list cannot make room for. Beyond it, a failure keeps only its
//   reason.
// - 7/8: `save` and `finish`, which may also fill their own queue to twice its limit, and followers with fewer than 256
//   open jobs.
// - 15/16: schedules and `retry`. This is the ceiling for all growth, including progress and awaited results.

const JOB_BYTES = 290;
const EXTRAS_BYTES = 140;
const LANE_BYTES = 220;
const WAITER_BYTES = 200;
const EDGE_BYTES = 200;
const MARK_BYTES = 300;
export const QUEUE_BYTES = 3_500;

/** Producers leave a quarter of the group's memory free, so that the jobs in the backlog can still write. */
export function backlogBytesMax(groupBytesMax: number): number {
  return Math.floor(groupBytesMax * 0.75);
}

/**
 * What is left of such a limit. Done jobs do not count, because they have their own share, and an idle queue could not
 * get rid of them.
 */
export function backlogBytesLeft({ bytesMax, keptBytes, finishedJobBytes }: Store, limitOf = backlogBytesMax): number {
  return Math.min(limitOf(bytesMax) + finishedJobBytes, bytesMax) - keptBytes;
}

/**
 * `addMany` and followers stop earlier. Otherwise they would keep the backlog so full that no handler could `add` a job
 * for its next stage.
 */
export function bulkBytesMax(groupBytesMax: number): number {
  return Math.floor(groupBytesMax * (11 / 16));
}

/** The same for a queue's own limit. */
export function bulkQueueBytesMax(queueBytesMax: number): number {
  return Math.floor(queueBytesMax * (7 / 8));
}

/**
 * What a job adds with `save` or `finish` may go further, so that a full backlog can drain. Other collections still
 * keep some room.
 */
export function overdraftBytesMax(groupBytesMax: number): number {
  return Math.floor(groupBytesMax * (7 / 8));
}

/** No growth of a queue passes this, so that maps and locks keep the rest. Since version 3. */
export function ceilingBytesMax(groupBytesMax: number): number {
  return Math.floor(groupBytesMax * (15 / 16));
}

/**
 * What a queue may add to the group beyond its usual limit, so that it still runs in a nearly full group. It may grow
 * until it is as large as the free memory. The last thirty-second is open only while all queues together are that
 * small, or each of many would take half of what is left.
 */
export function smallQueueRoom(store: Store, queue: QueueCollection | undefined): number {
  const freeBytes = store.bytesMax - store.keptBytes;
  if (freeBytes === Number.POSITIVE_INFINITY) return freeBytes;
  const halfOfRest = (usedBytes: number): number => Math.floor((freeBytes - usedBytes) / 2);
  const [own, spare] = [halfOfRest(queue?.backlogBytes ?? 0), freeBytes - Math.floor(store.bytesMax / 32)];
  if (own <= Math.max(0, spare)) return own;
  let allBytes = 0;
  for (const one of store.all) if (one.kind === KIND.queue) allBytes += (one as QueueCollection).backlogBytes;
  return Math.max(spare, halfOfRest(allBytes));
}

/** How much of the room below a limit some growth may use, given the part at its end that is reserved for one job. */
export type RoomShare = (roomBytes: number, reservedBytes: number) => number;

export const ALL_ROOM: RoomShare = (roomBytes) => roomBytes;
export const UNRESERVED_ROOM: RoomShare = (roomBytes, reservedBytes) => roomBytes - reservedBytes;
/** New schedules stop earlier than their jobs, or they could leave no room for any of those. */
export const NEW_SCHEDULE_ROOM: RoomShare = (roomBytes, reservedBytes) => roomBytes - 2 * reservedBytes;

/**
 * A job may save into the reserve unless the progress of others already reaches into it. So the job that has saved last
 * can always go on, and free its memory. Otherwise half-finished jobs could fill all the room, and each would wait for
 * the others.
 */
export function progressRoomOf(queue: QueueCollection, { progress }: JobRecord): RoomShare {
  const isAlone = queue.progressBytes === progress.length;
  return (roomBytes, reservedBytes) => (isAlone || roomBytes + progress.length >= reservedBytes ? roomBytes : 0);
}

/**
 * The most that a queue's backlog may grow by, in any way. New jobs and the details of failures stop earlier, which
 * leaves this room to the progress and the results of the jobs that drain it. Since version 3.
 *
 * @param bytesMax - the queue's limit, or 0
 */
export function drainRoom(
  store: Store,
  queue: QueueCollection | undefined,
  bytesMax: number,
  share = ALL_ROOM,
): number {
  const roomOf = (roomBytes: number, reservedBytes: number): number =>
    share(roomBytes, Math.min(Math.floor(reservedBytes), LIMITS.jobResultBytesMax));
  const belowCeiling = roomOf(backlogBytesLeft(store, ceilingBytesMax), store.bytesMax / 32);
  const inGroup = Math.max(belowCeiling, smallQueueRoom(store, queue));
  return bytesMax === 0 ? inGroup : Math.min(inGroup, roomOf(2 * bytesMax - (queue?.backlogBytes ?? 0), bytesMax / 4));
}

/**
 * The failure of a job, with only its reason if the rest does not fit.
 *
 * @param bytesMax - the queue's limit, or 0
 */
export function withDetailIfRoom(
  { store, queue }: { readonly store: Store; readonly queue: QueueCollection },
  job: JobRecord,
  failure: StoredFailure,
  bytesMax: number,
): StoredFailure {
  const bytes = (1 + queue.waitersOf(job.id).length) * failure.detail.length;
  const growth = bytes - (job.failure?.detail.length ?? 0);
  const fitsQueue = store.version < 3 || bytesMax === 0 || queue.backlogBytes + growth <= 1.5 * bytesMax;
  return fitsQueue && bytes <= backlogBytesLeft(store) ? failure : { reason: failure.reason, detail: "" };
}

/** Jobs that are done or cancelled are dropped early beyond this share of the group's or the queue's memory. */
export const FINISHED_SHARE = 1 / 16;

/**
 * Whether a job that has failed may keep the done jobs of its `after`. Nothing drops those to make room, and one failed
 * job can have thousands, so all that are kept must fit into the same share as other done jobs.
 */
export function mayKeepParents(store: Store, { after }: JobRecord): boolean {
  const names = new Set(after.map(({ queue }) => queue));
  let allBytes = 0;
  for (const one of store.all) {
    if (one.kind !== KIND.queue) continue;
    const { name, neededBytes, workersBytesMax } = one as QueueCollection;
    if (names.has(name) && workersBytesMax > 0 && neededBytes > workersBytesMax * FINISHED_SHARE) return false;
    allBytes += neededBytes;
  }
  return allBytes <= store.bytesMax * FINISHED_SHARE;
}

export function recordBytes(record: QueueRecord): number {
  switch (record.type) {
    case "job":
      return jobBytes(record);
    case "lane":
      return laneBytes(record.key);
    case "waiter":
      return waiterBytes(record.id, record.caller) + record.result.length + (record.failure?.detail.length ?? 0);
    case "mark":
      return markBytes(record.name);
    default:
      return 0;
  }
}

/** The most that adding a job takes. */
export function newJobBytes(job: JobSpec): number {
  return specBytes(job) + (job.lane === undefined ? 0 : laneBytes(job.lane));
}

export function waiterBytes(id: string, caller: string): number {
  return WAITER_BYTES + textBytes(id) + textBytes(caller);
}

export function markBytes(name: string): number {
  return MARK_BYTES + textBytes(name);
}

export function laneBytes(key: string): number {
  return LANE_BYTES + textBytes(key);
}

function jobBytes(job: JobRecord): number {
  const { progress, result, failure, next } = job;
  const ofNext = next === undefined ? 0 : newJobBytes(next);
  return specBytes(job) + progress.length + result.length + (failure?.detail.length ?? 0) + ofNext;
}

/** A job pays for its edges, even though they are in the queues of the jobs that it waits for. */
function specBytes({ id, value, lane, after, extras }: JobSpec): number {
  const ofEdges = after.length === 0 ? 0 : edgeBytes(after);
  const ofExtras =
    extras === undefined
      ? 0
      : EXTRAS_BYTES + extras.traceparent.length + extras.tracestate.length + (extras.idempotencyKey?.length ?? 0);
  return JOB_BYTES + textBytes(id) + value.length + (lane === undefined ? 0 : textBytes(lane)) + ofEdges + ofExtras;
}

/** A job is counted again whenever one of the jobs in its `after` ends. */
const longLists = new WeakMap<object, number>();
const LONG_LIST_MIN = 16;

function edgeBytes(after: JobSpec["after"]): number {
  let bytes = longLists.get(after);
  if (bytes !== undefined) return bytes;
  bytes = 0;
  for (const name of after) bytes += EDGE_BYTES + textBytes(name.queue) + textBytes(name.id);
  if (after.length >= LONG_LIST_MIN) longLists.set(after, bytes);
  return bytes;
}

/** The data of the refusal `backlog`. */
export interface FullBacklog {
  readonly name: string;
  readonly bytesMax: number;
  /**
   * Whose limit it is. `list`: the group's, for a list that has outgrown its `maxLength` because a queue has not taken
   * its items yet.
   */
  readonly of: "queue" | "group" | "list";
}
