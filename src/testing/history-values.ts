// The form in which results and states are recorded and compared.
import { isDeepStrictEqual, types } from "node:util";
import { isRejection, type Rejection } from "../env/index.ts";
import { copyOf } from "../groups/index.ts";
import { decodeMessagePack, encodeMessagePack } from "../wire/index.ts";
import { stepOf } from "./describe-difference.ts";
import type { RecordedAnswer } from "./history-format.ts";
import type { LoggedCommand, MachineCopy } from "./machine-copy.ts";

export interface ValueDifference {
  readonly path: string;
  readonly one: unknown;
  readonly other: unknown;
}

/** @throws what the command throws, other than a `Rejection` */
export function answerCommand(copy: MachineCopy, command: LoggedCommand, isNew = false): RecordedAnswer {
  const outcome = copy.apply(command, isNew);
  if (outcome.type === "failed") throw outcome.cause;
  return outcome.type === "applied" ? asStored({ result: outcome.result }) : answerOf(outcome.rejection);
}

/** @throws what the query throws, other than a `Rejection` */
export function answerQuery(copy: MachineCopy, query: unknown): RecordedAnswer {
  try {
    return asStored({ result: copy.peek(copyOf(query)) });
  } catch (error) {
    if (isRejection(error)) return answerOf(error);
    throw error;
  }
}

/** By queue, what this command and later ones have emitted. Undefined if that is nothing. */
export function emittedSince({ outbox }: MachineCopy, { context: { position } }: LoggedCommand): object | undefined {
  const queues = outbox?.backlogs.flatMap(({ queue, messages }) => {
    const since = messages.slice(messages.findLastIndex((message) => message.position < position) + 1);
    const readable = since.map(({ value, options }) => ({ value: decodeIfPossible(value), ...JSON.parse(options) }));
    return since.length > 0 ? [[queue, readable] as const] : [];
  });
  return queues?.length ? Object.fromEntries(queues) : undefined;
}

/** The bytes of a custom codec are compared as they are. */
function decodeIfPossible(bytes: Uint8Array): unknown {
  try {
    return decodeMessagePack(bytes, 2);
  } catch {
    return bytes;
  }
}

function answerOf({ reason, data }: Rejection): RecordedAnswer {
  return asStored({ rejected: reason, data });
}

function asStored(answer: RecordedAnswer): RecordedAnswer {
  return decodeMessagePack(encodeSorted(answer), 2) as RecordedAnswer;
}

/**
 * Encodes a value, whatever the order of its objects' keys. A result need not be plain data, so an instance counts as
 * its own fields.
 */
export function encodeSorted(value: unknown): Uint8Array {
  return encodeMessagePack(sortKeys(value, []), 2).bytes;
}

function sortKeys(value: unknown, parents: readonly object[]): unknown {
  if (typeof value === "function" || typeof value === "symbol") return `[${typeof value}]`;
  if (!isContainer(value)) return value;
  if (parents.includes(value)) return "[circular]";
  const path = [...parents, value];
  const inner = (item: unknown): unknown => sortKeys(item, path);
  if (Array.isArray(value)) return Array.from(value, inner);
  if (types.isMap(value)) return new Map([...value].map(([key, item]) => [inner(key), inner(item)]));
  if (types.isSet(value)) return new Set([...value].map(inner));
  const fields = Object.entries(value).filter(([, item]) => item !== undefined);
  return Object.fromEntries(fields.sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, item]) => [key, inner(item)]));
}

/**
 * The first difference between two decoded values. The order of an object's keys is ignored, but not that of a `Map` or
 * `Set`.
 */
export function findDifference(path: string, one: unknown, other: unknown): ValueDifference | undefined {
  if (!isContainer(one) || !isContainer(other) || tagOf(one) !== tagOf(other)) {
    return isSameValue(one, other) ? undefined : { path, one, other };
  }
  if (types.isSet(one) && types.isSet(other)) return findDifference(`[...${path}]`, [...one], [...other]);
  if (types.isMap(one) && types.isMap(other)) return findInMaps(path, one, other);
  const [fields, others] = [new Map(Object.entries(one)), new Map(Object.entries(other))];
  for (const key of new Set([...fields.keys(), ...others.keys()])) {
    const difference = findDifference(path + stepOf(one, key), fields.get(key), others.get(key));
    if (difference !== undefined) return difference;
  }
  if (Array.isArray(one) && Array.isArray(other)) return findDifference(`${path}.length`, one.length, other.length);
  return undefined;
}

function isSameValue(one: unknown, other: unknown): boolean {
  if (types.isDate(one) && types.isDate(other)) return Object.is(one.getTime(), other.getTime());
  if (types.isUint8Array(one) && types.isUint8Array(other)) return Buffer.compare(one, other) === 0;
  return isDeepStrictEqual(one, other);
}

function findInMaps(
  path: string,
  one: ReadonlyMap<unknown, unknown>,
  other: ReadonlyMap<unknown, unknown>,
): ValueDifference | undefined {
  const inKeys = findDifference(`[...${path}.keys()]`, [...one.keys()], [...other.keys()]);
  if (inKeys !== undefined) return inKeys;
  const others = other.values();
  for (const [key, value] of one) {
    const difference = findDifference(path + stepOf(one, key), value, others.next().value);
    if (difference !== undefined) return difference;
  }
  return undefined;
}

function isContainer(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  return !types.isDate(value) && !ArrayBuffer.isView(value) && !types.isAnyArrayBuffer(value);
}

function tagOf(value: object): string {
  return Object.prototype.toString.call(value);
}
