// Decides whether a case costs more on one build than on another. One pair of runs only raises a suspicion, which repeats confirm or dismiss.
import type { LaneName, LaneResult } from "./run/probe.ts";
import type { Run } from "./run/run.ts";

type Measure = "waitMs" | "medianMs" | "failed";

/** A measure of a lane that is clearly worse, with its value in each repeat. */
export interface Regression {
  readonly lane: LaneName;
  readonly measure: Measure;
  readonly before: readonly number[];
  readonly after: readonly number[];
  readonly codes: readonly string[];
}

/** Returns the smallest value that counts as clearly above a usual one. */
const CLEARLY_ABOVE: Readonly<Record<Measure, (usual: number) => number>> = {
  waitMs: (usual) => 1.5 * usual + 500,
  medianMs: (usual) => 2 * usual + 200,
  failed: (usual) => (usual === 0 ? 1 : 1.5 * usual + 2),
};
/** The median of fewer calls is as noisy as one call. */
const MEDIAN_CALLS_MIN = 10;
/** A difference counts if chance would cause it less often than this. Five runs of five against none of five are enough. */
const CHANCE_MAX = 0.005;
const REPEATS_MAX = 16;

/** Repeats a case on both builds until each suspicion is confirmed or dismissed. Most cases need one run on each. */
export async function findRegressions(
  runBoth: (repeat: number) => Promise<readonly [Run, Run]>,
): Promise<Regression[]> {
  const [before, after]: [Run[], Run[]] = [[], []];
  const confirmed: Regression[] = [];
  let suspects: (readonly [LaneName, Measure])[] | undefined;
  for (let repeat = 0; repeat < REPEATS_MAX && suspects?.length !== 0; repeat++) {
    const [old, current] = await runBoth(repeat);
    if (old.error !== undefined || current.error !== undefined) break;
    before.push(old);
    after.push(current);
    suspects ??= measuresOf(old, current);
    suspects = suspects.filter(([lane, measure]) => {
      const valuesOf = (runs: readonly Run[]): number[] => runs.map(({ lanes }) => lanes[lane]?.[measure] ?? 0);
      const verdict = verdictOf(valuesOf(before), valuesOf(after), measure);
      const codes = [...new Set(after.flatMap(({ lanes }) => lanes[lane]?.codes ?? []))];
      if (verdict === "worse")
        confirmed.push({ lane, measure, before: valuesOf(before), after: valuesOf(after), codes });
      return verdict === "undecided";
    });
    // The case is known to be worse, and its other lanes are not worth more runs.
    if (confirmed.length > 0) break;
  }
  return confirmed;
}

/** True if a run cost so little that no other can be clearly better, which saves running the other build. */
export function isHarmless({ lanes }: Run): boolean {
  const measures = Object.keys(CLEARLY_ABOVE) as Measure[];
  return Object.values(lanes).every((lane) => measures.every((measure) => lane[measure] < CLEARLY_ABOVE[measure](0)));
}

function measuresOf(old: Run, current: Run): (readonly [LaneName, Measure])[] {
  return (Object.entries(current.lanes) as [LaneName, LaneResult][]).flatMap(([lane, { done }]) => {
    const hasMedian = Math.min(done, old.lanes[lane]?.done ?? 0) >= MEDIAN_CALLS_MIN;
    const measures: readonly Measure[] = hasMedian ? ["waitMs", "medianMs", "failed"] : ["waitMs", "failed"];
    return measures.map((measure) => [lane, measure] as const);
  });
}

/** Counts the runs of each build that are clearly above the older build's median. */
function verdictOf(
  before: readonly number[],
  after: readonly number[],
  measure: Measure,
): "worse" | "same" | "undecided" {
  const runs = before.length;
  const limit = CLEARLY_ABOVE[measure](before.toSorted((one, other) => one - other)[runs >> 1] ?? 0);
  const [was = 0, is = 0] = [before, after].map((values) => values.filter((value) => value >= limit).length);
  if (chanceOf(is, was, runs) < CHANCE_MAX) return "worse";
  // A regression that shows in no more than a third of the runs would take too many to confirm.
  return is - was > runs / 3 ? "undecided" : "same";
}

/** Fisher's exact test: the chance that at least `is` of all bad runs belong to the newer build, if both builds are the same. */
function chanceOf(is: number, was: number, runs: number): number {
  let ways = 0;
  for (let count = is; count <= is + was; count++) ways += choose(runs, count) * choose(runs, is + was - count);
  return ways / choose(2 * runs, is + was);
}

function choose(all: number, some: number): number {
  return some === 0 ? 1 : (choose(all - 1, some - 1) * all) / some;
}
