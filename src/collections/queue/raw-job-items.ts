import type { PeerId } from "../../identity/index.ts";
import { DecodeError } from "../../wire/index.ts";
import type { ContentItem } from "../state/index.ts";
import {
  JOB_STATES,
  type JobRecord,
  type QueueCollection,
  type StoredFailure,
  scheduleMarks,
} from "../state/queue/index.ts";
import { bytesOf, textOfValue } from "../values.ts";
import { failureOf } from "./outcome-codec.ts";

/** A job for a reader that does not have the queue's definition. Its id is the `key`. */
export interface JobItem extends ContentItem {
  /** Plain JSON. Progress, results and the `data` of a failure are encoded, and in base64. */
  readonly job: { readonly worker: PeerId | undefined };
}

/** Returns a job's idempotency key, which may take a hash of its value. */
export type KeyOfJob = (job: JobRecord) => string;

/** Selects jobs by state. */
export interface JobPage {
  /** Empty: each state. See also `SCHEDULES`. */
  readonly state: string;
  /** `offset` and `limit` apply to each state separately. */
  readonly offset: number;
  readonly limit: number;
}

/** The `state` of a page that lists schedules instead of jobs. */
export const SCHEDULES = "schedules";

/** A page of schedules, whose ids are the keys, and the number of all. */
export function scheduleItems(
  queue: QueueCollection | undefined,
  { offset, limit }: JobPage,
  max: number,
): { readonly schedules: number; readonly items: readonly (ContentItem & { readonly lastAtMs: number })[] } {
  const marks = scheduleMarks(queue);
  const page = marks.slice(offset, offset + Math.min(limit, max));
  return {
    schedules: marks.length,
    items: page.map(({ name, timeMs }) => ({ key: name, position: 0, lastAtMs: timeMs })),
  };
}

/** The first `max` jobs of the page, in the order of `Queue.jobs`. */
export function jobItems(queue: QueueCollection, { state, offset, limit }: JobPage, max: number): readonly JobItem[] {
  const items: JobItem[] = [];
  for (const one of JOB_STATES) {
    if (state !== "" && state !== one) continue;
    const index = queue.indexes[one];
    const isReversed = index.first?.hasEnded === true;
    for (let at = offset; at < Math.min(index.size, offset + limit) && items.length < max; at++)
      items.push(jobItem(index.at(isReversed ? index.size - 1 - at : at) as JobRecord, false));
  }
  return items;
}

/**
 * @param isFull - adds the parts that may be large: progress, result, and a failure's stack and data
 * @param keyOf - adds the idempotency key
 */
export function jobItem(record: JobRecord, isFull: boolean, keyOf?: KeyOfJob): JobItem {
  const { id, value, position, state, priority, attempts, attempt, addedAtMs, endedAtMs, failure } = record;
  const job = {
    state,
    key: record.lane,
    idempotencyKey: keyOf?.(record),
    priority,
    attempts,
    worker: attempt?.peer,
    addedAtMs,
    dueAtMs: state === "delayed" ? record.wakeAtMs : record.dueAtMs,
    startedAtMs: attempt?.startedAtMs,
    endedAtMs,
    failure: failure && failureFields(failure, isFull),
    progress: isFull ? base64Of(record.progress) : undefined,
    result: isFull ? base64Of(record.result) : undefined,
  };
  return { key: id, value, position, job };
}

/** A job that a request names: all of its fields, and what it waits for. */
export function detailedJobItem(queue: QueueCollection, record: JobRecord, keyOf: KeyOfJob): JobItem {
  const item = jobItem(record, true, keyOf);
  const waits = { behind: jobAheadOf(queue, record), postponedAtMs: queue.postponedAtMs.get(record) };
  const job = { ...item.job, waits };
  return { ...item, job };
}

/** A reader knows only the names of running nodes, but a member also remembers those that have stopped. */
export function withWorkerName(item: JobItem, nameOf: (peer: PeerId) => string | undefined): JobItem {
  const job = { ...item.job, workerName: item.job.worker && nameOf(item.job.worker) };
  return { ...item, job };
}

/** The earlier job of its `key` that a due job waits for: a running one if the key is at its limit, or else the first. */
function jobAheadOf(queue: QueueCollection, { id, lane, state }: JobRecord): { id: string; state: string } | undefined {
  if (lane === undefined || state !== "waiting") return undefined;
  const slots = queue.lane(lane)?.isFull === true ? queue.indexes.slots.leading(() => true) : [];
  const ahead = (slots.find((slot) => slot.lane === lane && slot.id !== id) ?? queue.headOf(lane))?.id;
  // A handler keeps its slot for a while after its job was deleted.
  return ahead === undefined || ahead === id
    ? undefined
    : { id: ahead, state: queue.entries.get(ahead)?.state ?? "deleted" };
}

function failureFields(stored: StoredFailure, isFull: boolean): object {
  try {
    const { reason, message, stack, data, code, status } = failureOf(stored);
    if (!isFull) return { reason, message, code, status };
    return { reason, message, code, status, stack, data: data === undefined ? undefined : base64Of(textOfValue(data)) };
  } catch (error) {
    // The group stores a worker's report without decoding it.
    if (error instanceof DecodeError) return { reason: stored.reason, message: "the details cannot be decoded" };
    throw error;
  }
}

function base64Of(stored: string): string | undefined {
  return stored === "" ? undefined : Buffer.from(bytesOf(stored)).toString("base64");
}
