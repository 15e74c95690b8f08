import type { LeaseOptions, Lifetime } from "../collections/index.ts";

export const DATE_MS_MAX = 8.64e15;

/**
 * The options of a write whose entry expires at `endMs`. They give the time that is left, because the group follows the
 * leader's clock, whereas libraries read the global `Date`, which may be wrong or fixed by a test.
 *
 * @param endMs - a time on the clock of `Date.now()`
 */
export function expiringAt(endMs: number, timeoutMs: number | undefined): Lifetime & LeaseOptions {
  const leftMs = Math.min(endMs - Date.now(), DATE_MS_MAX);
  return leftMs <= 0 ? { expiresAt: new Date(0), timeoutMs } : { ttlMs: Math.ceil(leftMs), timeoutMs };
}
