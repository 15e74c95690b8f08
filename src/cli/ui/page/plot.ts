/** The size of a plot in its own units. The page stretches it. */
export const PLOT = { width: 1_000, height: 100 } as const;

interface Span {
  /** Where the first step starts and the last one ends, from 0 to 1. */
  readonly from: number;
  readonly to: number;
}

/**
 * The paths of a line, and of the area below it. The largest value reaches the top.
 *
 * Nothing is drawn where a value is null. A value between two of these is a line as long as its step.
 */
export function pathsOf(values: readonly (number | null)[], { from, to }: Span): { line: string; area: string } {
  const top = Math.max(...values.map((value) => value ?? 0)) || 1;
  const xOf = (at: number): string => ((from + ((at + 0.5) / values.length) * (to - from)) * PLOT.width).toFixed(1);
  let line = "";
  let area = "";
  values.forEach((value, at) => {
    if (value === null) return;
    const point = `${xOf(at)} ${((1 - value / top) * PLOT.height).toFixed(1)}`;
    const isFirst = (values[at - 1] ?? null) === null;
    const isLast = (values[at + 1] ?? null) === null;
    line += isFirst ? `M${point}` : `L${point}`;
    if (isFirst && isLast) line += `h${(((to - from) / values.length) * PLOT.width).toFixed(1)}`;
    area += isFirst ? `M${xOf(at)} ${PLOT.height}L${point}` : `L${point}`;
    if (isLast) area += `V${PLOT.height}Z`;
  });
  return { line, area };
}

/** A value more than this many steps old does not count as the latest. */
const LATEST = 3;

/**
 * The latest value and the highest one. `last` is undefined if the last steps are unknown. Undefined if nothing is
 * known.
 */
export function extremesOf(values: readonly (number | null)[]): { last: number | undefined; most: number } | undefined {
  const known = values.filter((value) => value !== null);
  if (known.length === 0) return undefined;
  const last = values.slice(-LATEST).findLast((value) => value !== null) ?? undefined;
  return { last, most: Math.max(...known) };
}

/** The mean of each minute, with null where nothing is known. */
export function minutesOf(values: readonly (number | null)[], stepMs: number): readonly (number | null)[] {
  const length = 60_000 / stepMs;
  return Array.from({ length: Math.ceil(values.length / length) }, (_, minute) => {
    const known = values.slice(minute * length, (minute + 1) * length).filter((value) => value !== null);
    return known.length === 0 ? null : known.reduce((sum, value) => sum + value, 0) / known.length;
  });
}

/** Keeps two digits of a small value, so that a peak is never rounded to 0. */
export function twoDigitsOf(value: number): string {
  return String(Number(value.toPrecision(2)));
}

export function delayOf(ms: number): string {
  if (ms >= 1_000) return `${(ms / 1_000).toFixed(1)} s`;
  if (ms > 0 && ms < 0.1) return `${twoDigitsOf(ms)} ms`;
  return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`;
}
