import type { ClockReading } from "../collections/index.ts";
import { type ClientEnv, msSince } from "./waits.ts";

/**
 * As on a member, a lease counts as lost after this share of its duration, because this host's clock may be slower than
 * the leader's.
 */
const SAFE_PART = 0.9;

/**
 * The minimum time for which the group keeps a lease. The group measures from when it applied a request, which a client
 * cannot know.
 *
 * @param sent - when the last confirmed request was first sent, which is earlier
 */
export function leaseLeftMs(env: ClientEnv, leaseMs: number, sent: ClockReading | undefined): number {
  return sent ? Math.max(0, leaseMs * SAFE_PART - msSince(env, sent)) : 0;
}
