const MIB = 1024 * 1024;

/** The measurements of a `ProcessWatch`. */
export interface Watched {
  /** Resident memory in bytes, sampled at regular times. */
  readonly rss: readonly number[];
  readonly delayP99Ms: number;
}

/** The figures of a report. `rssGrowthMiB` compares the median of the last quarter of the time with that of the second quarter. */
export function reportOf({ rss, delayP99Ms }: Watched): { readonly rssGrowthMiB: number; readonly delayP99Ms: number } {
  const quarter = Math.floor(rss.length / 4);
  const growthBytes = median(rss.slice(-quarter)) - median(rss.slice(quarter, 2 * quarter));
  return { rssGrowthMiB: growthBytes / MIB, delayP99Ms };
}

function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[Math.floor(values.length / 2)] ?? Number.NaN;
}
