import { createHash } from "node:crypto";
import type { Clock } from "../../env/index.ts";
import type { JobRecord } from "../state/queue/index.ts";

/** A job waits no longer than this for the wall clock, which a test may have frozen. */
const TICK_MS_MAX = 20;

/**
 * Hashes the fields that no attempt or `retry` changes. Other systems store the result, so it must stay the same in all releases. A job that was added
 * before version 3 has no serial, so only its time and value distinguish it from other jobs with its id.
 */
export function idempotencyKeyOf(
  group: string,
  queue: string,
  { id, serial, dueAtMs, lane, value }: JobRecord,
): string {
  const name = JSON.stringify([group, queue, id, serial, dueAtMs, lane ?? null]);
  return createHash("sha256").update(name).update(value, "latin1").digest("hex").slice(0, 32);
}

/**
 * True while the next job with this id could get the same time, and so the same key. The job must not start until the millisecond is over.
 *
 * @param takenMs - when it was taken, on the monotonic clock
 */
export function mayShareKeyWithNext({ serial, dueAtMs }: JobRecord, takenMs: number, clock: Clock): boolean {
  return serial === 0 && dueAtMs === Math.floor(clock.wallMs()) && clock.monotonicMs() - takenMs < TICK_MS_MAX;
}
