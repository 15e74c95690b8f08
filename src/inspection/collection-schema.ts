import { DecodeError, decodeMessagePack } from "../wire/index.ts";
import { queueReport } from "./node-report-schema.ts";
import {
  boolean,
  list,
  number,
  object,
  optional,
  optionalBase64,
  optionalFinite,
  optionalTextOrNumber,
  text,
  texts,
} from "./schema-builders.ts";

/** A collection's contents, as reported by one member. */
export type ReadCollection = ReturnType<typeof readCollection>;
export type ReadItem = ReturnType<typeof readItem>;

/** Progress, results and the `data` of a failure are encoded with the default codec. */
const sentJob = object({
  state: text,
  key: optional(text),
  /** Sent only if the request names the job, or is a search. */
  idempotencyKey: optional(text),
  priority: optionalFinite,
  attempts: number,
  worker: optional(text),
  /** Sent if the member knows it, even after that node has stopped. */
  workerName: optional(text),
  addedAtMs: number,
  dueAtMs: number,
  startedAtMs: optional(number),
  endedAtMs: optional(number),
  /** `stack`, `data` and the fields below are sent only if the request names the job. */
  failure: optional(
    object({
      reason: text,
      message: text,
      code: optionalTextOrNumber,
      status: optionalTextOrNumber,
      stack: optional(text),
      data: optionalBase64,
    }),
  ),
  progress: optionalBase64,
  result: optionalBase64,
  waits: optional(
    object({
      /** The earlier job of its `key`. */
      behind: optional(object({ id: text, state: text })),
      /** A member does not know it if it has got the job from a snapshot. */
      postponedAtMs: optional(number),
    }),
  ),
});

const sentItem = object({
  key: optional(text),
  type: optional(text),
  position: number,
  value: optionalBase64,
  priority: optionalFinite,
  /** Of a lock: the ids of the peers that hold it, and the calls that wait. */
  holders: optional(texts),
  waiting: optional(number),
  /** Of a collection in the list of all collections. */
  kind: optional(text),
  size: optional(number),
  /** Of a job, whose id is the `key`. */
  job: optional(sentJob),
  /** Of a schedule, whose id is the `key`. */
  lastAtMs: optional(number),
});

function readItem(sent: unknown) {
  const { key, type, position, value, ...others } = sentItem(sent);
  return {
    /** Undefined for items of a list, and for single values. */
    key: keyOf(key, type),
    position,
    /** The encoded value. Undefined for sets and locks. */
    value: value === undefined ? undefined : (Buffer.from(value, "base64") as Uint8Array),
    ...others,
  } as const;
}

/**
 * Checks an answer that came from a node.
 *
 * @throws DecodeError
 */
export const readCollection = object({
  /**
   * The kind of collection, such as `map`, `priority-queue` or `locks`. Undefined: there is no such collection, or it
   * is empty.
   */
  kind: optional(text),
  /** Of one key: where it was last written. Otherwise the position of the last change. 0: there is none. */
  position: number,
  /** The incarnation of the group. Positions can be compared only within one. */
  history: optional(text),
  /** The number of all items. There are fewer `items` if they did not fit in one answer. */
  size: number,
  items: list(readItem),
  /** How the member has defined the collection. Without `kind` if it has not opened it. */
  opened: optional(object({ kind: optional(text), hasCodec: optional(boolean), keepDoneMs: optional(number) })),
  /** Set for a queue, and in the answer to any request for a page of jobs. */
  queue: optional(queueReport),
  /** The number of all schedules, in the answer to a request for a page of them. */
  schedules: optional(number),
  /** The number of all jobs that a search has found. */
  matched: optional(number),
});

/** Decodes a value with the default codec. Undefined if the collection has a custom codec. */
export function storedValue(bytes: Uint8Array): { readonly value: unknown } | undefined {
  try {
    return { value: decodeMessagePack(bytes, 3) };
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

function keyOf(text: string | undefined, type: string | undefined): string | number | bigint | undefined {
  if (text === undefined || type === undefined) return text;
  if (type === "number" && Number.isFinite(Number(text))) return Number(text);
  if (type === "bigint" && /^-?\d+$/.test(text)) return BigInt(text);
  throw new DecodeError("a key does not match its declared type");
}
