import { createHash } from "node:crypto";
import type { Clock } from "../../env/index.ts";
import { IDEMPOTENCY_KEY_LENGTH, type JobRecord, type NewJob, NO_EXTRAS } from "../state/queue/index.ts";

/** A job waits no longer than this for the wall clock, which a test may have frozen. */
const TICK_MS_MAX = 20;

/** The option of `add` in which an outbox passes the `key` of a message's row. */
export const MESSAGE_KEY: unique symbol = Symbol.for("mosaik.messageKey");

/**
 * Hashes the fields that no attempt or `retry` changes. Other systems store the result, so it must stay the same in all
 * releases. A job that was added before version 3 has no serial, so only its time and value distinguish it from other
 * jobs with its id.
 */
export function idempotencyKeyOf(
  group: string,
  queue: string,
  { id, serial, dueAtMs, lane, value, extras }: JobRecord,
): string {
  return extras?.idempotencyKey ?? hash([group, queue, id, serial, dueAtMs, lane ?? null], value);
}

/**
 * Stores a key that depends only on the message's row, because a restored message becomes a job at a different position
 * and time. It must also stay the same in all releases. Needs version 5.
 */
export function withMessageKey(group: string, queue: string, messageKey: string, { job, replaces }: NewJob): NewJob {
  const extras = { ...(job.extras ?? NO_EXTRAS), idempotencyKey: hash([group, queue, messageKey]) };
  return { job: { ...job, extras }, replaces };
}

/** The message key of a job that `emit` has named. Other systems store its hash, so it must never change. */
export function messageKeyOfName(name: string): string {
  return `named ${name}`;
}

/** The idempotency key of the jobs that `emit` has given this name. */
export function idempotencyKeyOfName(group: string, queue: string, name: string): string {
  return hash([group, queue, messageKeyOfName(name)]);
}

function hash(fields: readonly unknown[], value = ""): string {
  return createHash("sha256")
    .update(JSON.stringify(fields))
    .update(value, "latin1")
    .digest("hex")
    .slice(0, IDEMPOTENCY_KEY_LENGTH);
}

/**
 * True while the next job with this id could get the same time, and so the same key. The job must not start until the
 * millisecond is over.
 *
 * @param takenMs - when it was taken, on the monotonic clock
 */
export function mayShareKeyWithNext({ serial, dueAtMs }: JobRecord, takenMs: number, clock: Clock): boolean {
  return serial === 0 && dueAtMs === Math.floor(clock.wallMs()) && clock.monotonicMs() - takenMs < TICK_MS_MAX;
}
