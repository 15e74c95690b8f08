import type { Random } from "../env.ts";

export interface Backoff {
  /** The longest delay after the first failure. */
  readonly firstMs: number;
  /** The shortest delay after the first failure. Default: half of `firstMs`. */
  readonly firstMinMs?: number;
  readonly maxMs: number;
}

/**
 * The delay before the next attempt: a random time in a range that doubles with each failure, until it reaches `maxMs`.
 * The lower bound stops growing at half of `maxMs`, so that peers that failed together do not retry together.
 *
 * @param failures - the number of consecutive failures, from 1
 * @param random - omit it to always get the upper bound
 */
export function backoffMs(failures: number, backoff: Backoff, random?: Pick<Random, "below">): number {
  const { firstMs, firstMinMs = firstMs / 2, maxMs } = backoff;
  let factor = 1;
  for (let count = 1; count < failures && firstMs * factor < maxMs; count++) factor *= 2;
  const longestMs = Math.min(firstMs * factor, maxMs);
  if (random === undefined) return longestMs;
  const shortestMs = Math.ceil(Math.min(firstMinMs * factor, Math.max(firstMinMs, maxMs / 2)));
  return shortestMs + random.below(longestMs - shortestMs + 1);
}

/** A random time from half of `baseMs` to one and a half times as long. */
export function jitterMs(random: Random, baseMs: number): number {
  return Math.ceil(baseMs / 2) + random.below(Math.max(1, baseMs));
}
