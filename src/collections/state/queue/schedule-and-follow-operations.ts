import { LIMITS } from "../../../env/index.ts";
import { type ByteReader, DecodeError } from "../../../wire/index.ts";
import type { Operation } from "../command-types.ts";
import { KIND } from "../kind-codes.ts";
import { ListCollection, type ListItem } from "../list/list-collection.ts";
import { dropOldest } from "../list/list-operations.ts";
import { operationType } from "../operation-type.ts";
import type { Store } from "../store.ts";
import { type QueueCollection, queueIn } from "./collection.ts";
import { QueueEdit } from "./edit.ts";
import {
  readFailure,
  readId,
  readLane,
  readMany,
  readRetention,
  readSpec,
  writeFailure,
  writeLane,
  writeRetention,
  writeSpec,
} from "./field-codecs.ts";
import { addJob, endJob } from "./job-lifecycle.ts";
import { dropBeyondCounts, dropFinishedAfterGrowth } from "./maintenance.ts";
import {
  backlogBytesLeft,
  bulkBytesMax,
  bulkQueueBytesMax,
  markBytes,
  newJobBytes,
  overdraftBytesMax,
  smallQueueRoom,
  withDetailIfRoom,
} from "./memory-budget.ts";
import {
  type JobRecord,
  type JobSpec,
  type MarkRecord,
  NO_JOBS,
  type Retention,
  type StoredFailure,
} from "./records.ts";

// Schedules and followed lists. Each has a mark that moves in the command that adds its jobs, so any number of nodes
// can send the same.

/**
 * Takes the time `job.dueAtMs` of the schedule `job.id`, unless that or a later one was taken. The first one only sets
 * the mark. If the mark is at that time already, it only replaces its `nextMs`.
 */
export interface TakeTime extends Operation {
  readonly code: 55;
  readonly job: JobSpec;
  readonly isFirst: boolean;
  readonly owner: number;
  /** The queue's memory limit. 0: none, or unknown. Since version 3. */
  readonly bytesMax: number;
  /** When the sender's rule is due next. Since version 7. */
  readonly nextMs?: number;
}
/**
 * Starts to follow a list after the position `since`, unless the queue already follows it. The answer is false if it is
 * not a list.
 */
export interface StartFollowing extends Operation {
  readonly code: 56;
  readonly list: string;
  readonly since: number;
  readonly owner: number;
}
/** What becomes of an item. Undefined: it is skipped. */
export type ItemPick = { readonly lane: string | undefined; readonly failure: StoredFailure | undefined } | undefined;
/** Turns the next items of a list into jobs, as far as they fit. It does nothing unless the cursor is at `version`. */
export interface TakeItems extends Operation {
  readonly code: 57;
  readonly list: string;
  readonly version: number;
  readonly owner: number;
  /** The list's `maxLength`, or 0. */
  readonly lengthMax: number;
  /** The ids of the jobs are this with a number. */
  readonly prefix: string;
  readonly keep: Retention;
  readonly picks: readonly ItemPick[];
}

const kind = KIND.queue;
const COMMON = { command: "write", kinds: [kind], isDuty: true, changes: "other", urgency: "normal" } as const;
/**
 * A follower with fewer open jobs may use some of the memory that producers leave free. Otherwise a long list could
 * block the queue that shortens it.
 */
const OPEN_JOBS_MIN = 256;
const PREFIX_BYTES_MAX = 64;
/** The flags of `TakeTime`. */
const TIME = { first: 1, limited: 2, next: 4 } as const;

export function takeTime(collection: string, job: JobSpec, isFirst: boolean, owner: number, bytesMax = 0): TakeTime {
  return { code: 55, kind, collection, job, isFirst, owner, bytesMax };
}
export function startFollowing(collection: string, list: string, since: number, owner: number): StartFollowing {
  return { code: 56, kind, collection, list, since, owner };
}
export function takeItems(collection: string, items: Omit<TakeItems, keyof Operation>): TakeItems {
  return { code: 57, kind, collection, ...items };
}

export function followedJob(prefix: string, number: number, { value }: ListItem, lane: string | undefined): JobSpec {
  return { id: `${prefix}-${number}`, value, lane, priority: 0, dueAtMs: 0, after: NO_JOBS };
}

/**
 * The memory that a follower may add to a queue now.
 *
 * @param bytesMax - the queue's limit, or 0
 */
export function followerRoom(store: Store, queue: QueueCollection, bytesMax: number, version: number): number {
  const overdraft =
    version < 3
      ? store.bytesMax - store.bytes
      : Math.max(backlogBytesLeft(store, overdraftBytesMax), smallQueueRoom(store, queue));
  const inGroup = queue.openCount < OPEN_JOBS_MIN ? overdraft : backlogBytesLeft(store, bulkBytesMax);
  // An idle queue below its limit takes one item of any size. Otherwise a large item would block the list forever.
  const isIdle = queue.openCount === 0 && queue.backlogBytes < bytesMax;
  return bytesMax === 0 || isIdle ? inGroup : Math.min(inGroup, bulkQueueBytesMax(bytesMax) - queue.backlogBytes);
}

/** By id. */
export function scheduleMarks(queue: QueueCollection | undefined): readonly MarkRecord[] {
  return queue?.indexes.marks.leading(({ isList }) => !isList) ?? [];
}

/** How many items of the lists that a queue follows are not yet jobs. Undefined if it follows none. */
export function lagOf(store: Store, queue: QueueCollection): number | undefined {
  let lag: number | undefined;
  for (const { name } of queue.indexes.marks.range(
    ({ isList }) => !isList,
    () => true,
  )) {
    const list = listIn(store, name);
    lag = (lag ?? 0) + (list?.lagOf(queue.name) ?? 0);
  }
  return lag;
}

export function removeMark(edit: QueueEdit, mark: MarkRecord): void {
  const { store, queue } = edit;
  edit.put(mark, undefined);
  const list = mark.isList ? listIn(store, mark.name) : undefined;
  list?.setCursor(queue.name, undefined);
  if (list?.size === 0 && !list.isKept) store.drop(list.name);
}

const time = operationType<TakeTime>({
  ...COMMON,
  code: 55,
  keyOf: ({ job }) => job.id,
  write(writer, { job, isFirst, owner, bytesMax, nextMs }) {
    writer.u8((isFirst ? TIME.first : 0) | (bytesMax > 0 ? TIME.limited : 0) | (nextMs === undefined ? 0 : TIME.next));
    if (bytesMax > 0) writer.varint(bytesMax);
    writeSpec(writer.varint(owner), job);
    if (nextMs !== undefined) writer.varint(nextMs);
  },
  read(reader, { collection }) {
    const flags = reader.u8();
    if (flags >= 2 * TIME.next) throw new DecodeError("unknown schedule flag");
    const [bytesMax, owner] = [flags & TIME.limited ? reader.varint() : 0, reader.varint()];
    const operation = takeTime(collection, readSpec(reader), (flags & TIME.first) > 0, owner, bytesMax);
    return flags & TIME.next ? { ...operation, nextMs: reader.varint() } : operation;
  },
  growthOf: (_, { job }) => newJobBytes(job) + markBytes(job.id),
  apply: (store, { collection, job, isFirst, owner, bytesMax, nextMs }) =>
    QueueEdit.run(store, collection, (edit) => {
      const mark = edit.queue.mark(false, job.id);
      const next = nextMs === undefined || store.version < 7 ? undefined : { nextMs };
      if (isFirst && next !== undefined && mark?.timeMs === job.dueAtMs) edit.put(mark, { ...mark, ...next });
      if (isFirst ? mark !== undefined : mark === undefined || mark.timeMs >= job.dueAtMs) return true;
      edit.put(mark, { type: "mark", isList: false, name: job.id, timeMs: job.dueAtMs, owner, ...next });
      if (!isFirst) addJob(edit, job, true);
      dropFinishedAfterGrowth(edit, bytesMax);
      return true;
    }),
});

const start = operationType<StartFollowing>({
  ...COMMON,
  code: 56,
  keyOf: () => undefined,
  write: (writer, { list, since, owner }) => void writer.text(list).varint(since).varint(owner),
  read: (reader, { collection }) =>
    startFollowing(collection, reader.text(LIMITS.nameBytesMax), reader.varint(), reader.varint()),
  growthOf: (store, { list }) => markBytes(list) + store.kinds[KIND.list].emptyBytes + 2 * list.length,
  apply: (store, { collection, list: name, since, owner }) =>
    QueueEdit.run(store, collection, (edit) => {
      if (store.find(name) !== undefined && listIn(store, name) === undefined) return false;
      if (edit.queue.mark(true, name) !== undefined) return true;
      const list = store.open(name, KIND.list) as ListCollection;
      let taken = list.size;
      for (const { position } of list.sequence.before(() => true)) {
        if (position <= since) break;
        taken--;
      }
      list.setCursor(collection, { taken, version: store.position });
      edit.put(undefined, { type: "mark", isList: true, name, timeMs: 0, owner });
      return true;
    }),
});

const items = operationType<TakeItems>({
  ...COMMON,
  code: 57,
  keyOf: () => undefined,
  write(writer, { list, version, owner, lengthMax, prefix, keep, picks }) {
    writeRetention(writer.text(list).varint(version).varint(owner).varint(lengthMax).text(prefix), keep);
    writer.varint(picks.length);
    for (const pick of picks) {
      writer.bool(pick !== undefined);
      if (pick === undefined) continue;
      writeLane(writer, pick.lane);
      writeFailure(writer, pick.failure);
    }
  },
  read: (reader, { collection }) => ({
    code: 57,
    kind,
    collection,
    list: reader.text(LIMITS.nameBytesMax),
    version: reader.varint(),
    owner: reader.varint(),
    lengthMax: reader.varint(),
    prefix: readPrefix(reader),
    keep: readRetention(reader),
    picks: readMany(reader, LIMITS.jobsPerCommandMax, readPick),
  }),
  apply(store, operation) {
    const { collection, list: name, version, owner, lengthMax } = operation;
    const list = listIn(store, name);
    const cursor = list?.cursors.get(collection);
    const mark = queueIn(store, collection)?.mark(true, name);
    if (list === undefined || mark === undefined || cursor?.version !== version) return true;
    QueueEdit.run(store, collection, (edit) => {
      const taken = cursor.taken + addItems(edit, list, cursor.taken, operation);
      list.setCursor(collection, { taken, version: store.position });
      edit.put(mark, { ...mark, owner });
      dropFinishedAfterGrowth(edit);
    });
    dropOldest(store, list, lengthMax);
    return true;
  },
});

/** @returns how many items it has dealt with */
function addItems(edit: QueueEdit, list: ListCollection, from: number, { picks, prefix, keep }: TakeItems): number {
  const { store, queue } = edit;
  for (const [number, pick] of picks.entries()) {
    const item = list.sequence.at(from + number);
    if (item === undefined) return number;
    if (pick === undefined) continue;
    const job = followedJob(prefix, number, item, pick.lane);
    if (newJobBytes(job) > followerRoom(store, queue, keep.bytesMax, store.version)) return number;
    if (!addJob(edit, job, false) || pick.failure === undefined) continue;
    const added = queue.entries.get(job.id) as JobRecord;
    endJob(edit, added, { state: "failed", failure: withDetailIfRoom(edit, added, pick.failure, keep.bytesMax) }, keep);
    dropBeyondCounts(edit, keep.keepCounts);
  }
  return picks.length;
}

export const SOURCE_OPERATIONS = [time, start, items];

export function isTakeTime(operation: Operation): operation is TakeTime {
  return operation.code === time.code;
}

export function isStartFollowing(operation: Operation): operation is StartFollowing {
  return operation.code === start.code;
}

function readPrefix(reader: ByteReader): string {
  const prefix = readId(reader);
  if (prefix.length > PREFIX_BYTES_MAX) throw new DecodeError("the prefix of job ids is too long");
  return prefix;
}

function readPick(reader: ByteReader): ItemPick {
  return reader.bool() ? { lane: readLane(reader), failure: readFailure(reader) } : undefined;
}

function listIn(store: Store, name: string): ListCollection | undefined {
  const found = store.find(name);
  return found instanceof ListCollection ? found : undefined;
}
