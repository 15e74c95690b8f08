import { type ErrorCode, MosaikError, mosaikError, type Outcome } from "../env/index.ts";
import { base64Of, encodeAsPlainData, tagged, untagged } from "../typed-json/index.ts";
import type { ClientEnv } from "./waits.ts";

/**
 * How often a rejected call is retried in case the gateways differ, as during a deploy. The retries take a few seconds.
 */
export const DEPLOY_FAILURES_MAX = 16;

/** A gateway adds no further results to a reply of this length. */
export const REPLY_BYTES_MAX = 2 ** 22;

/** An error as a gateway sends it. The client describes a failed attempt in the same way. */
export interface Failure {
  readonly code: ErrorCode;
  readonly message: string;
  readonly outcome?: Outcome;
  readonly details?: unknown;
  readonly cause?: unknown;
  /** What the caller gets instead of a `MosaikError`. */
  readonly thrown?: unknown;
}

/** An answer with a `position` is final. Any other describes only one attempt. */
export interface CallAnswer {
  readonly position?: number;
  readonly result?: unknown;
  readonly accepted?: unknown;
  /** The group of the job that `add` returns. */
  readonly group?: string;
  readonly idempotencyKeys?: readonly string[];
  readonly error?: Failure;
}

/** The methods that carry a job's value, progress or result, which may contain class instances. */
const JOB_WRITES: readonly unknown[] = ["add", "save", "finish"];

/**
 * Returns the JSON of a call, which also captures its arguments.
 *
 * @throws `not-encodable`
 */
export function encode(...call: unknown[]): string {
  return JSON.stringify(JOB_WRITES.includes(call[1]) ? encodeAsPlainData(call, tagged) : tagged(call));
}

/** Appends a field to the JSON of an object that is not empty. `value` is JSON too, so nothing is encoded twice. */
export function withField(object: string, name: string, value: string): string {
  return `${object.slice(0, -1)},"${name}":${value}}`;
}

/** Like `withField`, for the object that is the last argument of an encoded call. */
export function withOption(call: string, name: string, value: string): string {
  return `${withField(call.slice(0, -1), name, value)}]`;
}

/** Returns the fields that are set. */
export function defined(fields: object): object {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

export function randomName(env: ClientEnv): string {
  return base64Of(env.random.bytes(18));
}

export function errorOf({ code, message, outcome, details, cause, thrown }: Failure): MosaikError {
  if (thrown) return thrown as MosaikError;
  // As on a member, logging an error does not print the application's values.
  const { data, issues, rejected, ...shown } = untagged(details ?? {}) as Record<string, unknown>;
  const hidden = defined({ data, issues, rejected });
  return mosaikError(code, `${message}`.replace(` (${code})`, ""), { outcome, details: shown, hidden, cause });
}

export function notApplied(code: ErrorCode, message: string, details?: object): MosaikError {
  return errorOf({ code, message, outcome: "not-applied", details });
}

export function closedError(): MosaikError {
  return notApplied("closed", "the client or worker was closed");
}

export function leaseLost(token: number, cause?: unknown): MosaikError {
  const message = "the lease was lost: the group has restarted, or a renewal timed out";
  return errorOf({ code: "lease-lost", message, details: { token }, cause });
}

/** Whether a call without a deadline should try again. */
export function isTransient(error: unknown): boolean {
  return MosaikError.is(error, "group-offline", "outcome-unknown", "session-expired", "overloaded", "storage-full");
}

/**
 * Whether a worker or watch should ask other gateways for a few seconds. During a deploy, some lack a new collection or
 * token.
 */
export function mayDiffer(error: unknown, failures: number): boolean {
  return (error as Failure)?.code === "not-allowed" && failures < DEPLOY_FAILURES_MAX;
}
