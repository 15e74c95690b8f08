import { type CollectionGroup, internalsOf, type LeaseOptions, type Lifetime } from "../collections/index.ts";
import { MosaikError, runningEnv } from "../env/index.ts";

export type ExpiringWrite<T> = (lifetime: Lifetime & LeaseOptions) => Promise<T>;

export const DATE_MS_MAX = 8.64e15;

/**
 * Writes an entry that expires by the wall clock. While the group is still being upgraded, calls `retry` with a TTL
 * instead.
 *
 * @param endMs - a time on the clock of `Date.now()`
 */
export async function writeUntil<T>(
  group: CollectionGroup,
  endMs: number,
  timeoutMs: number | undefined,
  write: ExpiringWrite<T>,
  retry = write,
): Promise<T> {
  try {
    return await write({ expiresAt: onNodeClock(group, endMs), timeoutMs });
  } catch (error) {
    if (!MosaikError.is(error, "command-unsupported")) throw error;
    return retry(ttlUntil(endMs, timeoutMs));
  }
}

export function ttlUntil(endMs: number, timeoutMs: number | undefined): Lifetime & LeaseOptions {
  return { ttlMs: Math.max(1, endMs - Date.now()), timeoutMs };
}

/**
 * Adds the remaining lifetime to the node's clock. Libraries read the global `Date`, which a test may have fixed, but
 * the node does not.
 */
function onNodeClock(group: CollectionGroup, endMs: number): Date {
  const { clock } = internalsOf(group)?.access.env ?? runningEnv();
  const nodeMs = clock.wallMs();
  const leftMs = endMs - Date.now();
  // An entry that has already ended must not come back on a member whose clock is behind.
  return new Date(leftMs <= 0 ? 0 : Math.min(nodeMs + leftMs, DATE_MS_MAX));
}
