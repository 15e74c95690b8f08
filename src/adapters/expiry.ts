import { type CollectionGroup, internalsOf, type LeaseOptions, type Lifetime } from "../collections/index.ts";
import { runningEnv } from "../env/index.ts";

export const DATE_MS_MAX = 8.64e15;

/**
 * The options of a write whose entry expires at `endMs`.
 *
 * @param endMs - a time on the clock of `Date.now()`
 */
export function expiringAt(
  group: CollectionGroup,
  endMs: number,
  timeoutMs: number | undefined,
): Lifetime & LeaseOptions {
  return { expiresAt: onNodeClock(group, endMs), timeoutMs };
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
