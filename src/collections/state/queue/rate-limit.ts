/** At most `count` starts in any span of `perMs`. */
export type Rate = Readonly<{ count: number; perMs: number }>;

/** Recent starts, by the group's time. */
export interface RateWindow {
  /**
   * Pairs of a time and a count, oldest first. Starts that are close together count as if all were at the time of the
   * last one.
   */
  readonly buckets: readonly number[];
  /** From this time on, no start counts any more. 0 if there are none. */
  readonly endsMs: number;
}

export const NO_STARTS: RateWindow = { buckets: [], endsMs: 0 };

/**
 * A window has about this many buckets whatever the rate, so a busy queue stays within one part in this many of its
 * rate.
 */
const BUCKETS = 24;
export const BUCKETS_MAX = BUCKETS + 2;

export function startsLeft({ buckets }: RateWindow, rate: Rate | undefined, nowMs: number): number {
  if (rate === undefined) return Number.POSITIVE_INFINITY;
  let left = rate.count;
  for (let at = 0; at < buckets.length; at += 2) {
    if ((buckets[at] as number) + rate.perMs > nowMs) left -= buckets[at + 1] as number;
  }
  return Math.max(0, left);
}

/** The earliest time of another start. It may be in the past. */
export function nextStartMs({ buckets }: RateWindow, rate: Rate | undefined): number {
  if (rate === undefined) return 0;
  let count = 0;
  for (let at = buckets.length - 2; at >= 0; at -= 2) {
    count += buckets[at + 1] as number;
    if (count >= rate.count) return (buckets[at] as number) + rate.perMs;
  }
  return 0;
}

export function withStarts(window: RateWindow, rate: Rate | undefined, nowMs: number, count: number): RateWindow {
  if (rate === undefined || count === 0) return window;
  const { perMs } = rate;
  const buckets = window.buckets.filter((_, at, all) => (all[at - (at % 2)] as number) + perMs > nowMs);
  const bucketOf = (timeMs: number): number => Math.floor((timeMs / perMs) * BUCKETS);
  const lastMs = buckets.at(-2);
  // Workers with different rates can fill more buckets.
  const joinsLast = lastMs !== undefined && (bucketOf(lastMs) === bucketOf(nowMs) || buckets.length >= 2 * BUCKETS_MAX);
  const joined = joinsLast ? (buckets.splice(-2)[1] as number) : 0;
  // Unlike `push`, `concat` allocates no spare capacity.
  return { buckets: buckets.concat(nowMs, joined + count), endsMs: Math.max(window.endsMs, nowMs + perMs) };
}
