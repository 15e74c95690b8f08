import type { GroupSummary } from "../../inspection/index.ts";
import type { Point } from "./history-cache.ts";

/** The last quarter of an hour, in steps of equal length. */
export interface PageHistory {
  /** The start of the first step, by this host's wall clock. */
  readonly fromMs: number;
  readonly stepMs: number;
  /** The groups are sorted by name. */
  readonly groups: readonly PageGroupHistory[];
  /** The number of less busy groups that were omitted. */
  readonly leftOut: number;
}

export interface PageGroupHistory {
  readonly name: string;
  /** Commands per second for each step. Null if unknown. */
  readonly writes: readonly (number | null)[];
  /** The mean time of a call, from `execute` to the result. Null without calls, too. */
  readonly callMs: readonly (number | null)[];
}

/** The interval at which nodes record a point. */
const STEP_MS = 5_000;
const STEPS = 180;
/** Between two points that are further apart, nothing is known. */
const GAP_MS = 3 * STEP_MS;
const GROUPS_MAX = 12;

/**
 * The history of the groups that wrote most. Undefined if none did. Pure.
 *
 * @param troubled - the names of the groups that are preferred even if they wrote less
 */
export function pageHistoryOf(
  groups: readonly Pick<GroupSummary, "id" | "name">[],
  pointsOf: (group: string) => readonly (readonly Point[])[],
  nowMs: number,
  troubled: ReadonlySet<string> = new Set(),
): PageHistory | undefined {
  const endMs = Math.floor(nowMs / STEP_MS) * STEP_MS;
  const edges = Array.from({ length: STEPS + 1 }, (_, at) => endMs - (STEPS - at) * STEP_MS);
  const all = groups.map(({ id, name }) => ({ name, ...stepsOf(pointsOf(id), edges) }));
  const sum = (group: PageGroupHistory): number => group.writes.reduce<number>((total, one) => total + (one ?? 0), 0);
  const busy = all.map((group) => ({ group, size: sum(group) })).filter(({ size }) => size > 0);
  if (busy.length === 0) return undefined;
  const shown = busy
    .sort((a, b) => Number(troubled.has(b.group.name)) - Number(troubled.has(a.group.name)) || b.size - a.size)
    .slice(0, GROUPS_MAX)
    .map(({ group }) => group);
  const isKnown = (at: number): boolean => shown.some(({ writes }) => writes[at] !== null);
  const first = edges.findIndex((_, at) => isKnown(at));
  return {
    fromMs: edges[first] as number,
    stepMs: STEP_MS,
    groups: shown
      .map(({ name, writes, callMs }) => ({ name, writes: writes.slice(first), callMs: callMs.slice(first) }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    leftOut: busy.length - shown.length,
  };
}

/** Joins what the nodes know of one group. */
function stepsOf(nodes: readonly (readonly Point[])[], edges: readonly number[]): Omit<PageGroupHistory, "name"> {
  const known = nodes.map((points) => pointsAt(points, edges));
  const writes: (number | null)[] = [];
  const callMs: (number | null)[] = [];
  for (let at = 0; at + 1 < edges.length; at++) {
    const steps = known.flatMap((points) => {
      const [from, to] = [points[at], points[at + 1]];
      // A restarted node counts its calls from 0.
      return from === undefined || to === undefined || to.calls < from.calls || isJump(from, to) ? [] : [{ from, to }];
    });
    // A member that is catching up applies old commands, so use the highest position.
    const position = (end: "from" | "to"): number => Math.max(...steps.map((step) => step[end].position));
    const count = steps.reduce((sum, { from, to }) => sum + to.calls - from.calls, 0);
    const ms = steps.reduce((sum, { from, to }) => sum + to.callsMs - from.callsMs, 0);
    writes.push(
      steps.length === 0 ? null : rounded(Math.max(0, position("to") - position("from")) / (STEP_MS / 1_000)),
    );
    callMs.push(count < 0.5 ? null : rounded(Math.max(0, ms) / count));
  }
  return { writes, callMs };
}

/**
 * Estimates what a node had counted at each of these times, as if it counted evenly between two points. Undefined where
 * it does not know.
 */
function pointsAt(points: readonly Point[], times: readonly number[]): readonly (Point | undefined)[] {
  let next = 0;
  return times.map((atMs) => {
    while (next < points.length && (points[next] as Point).atMs < atMs) next++;
    const [before, after] = [points[next - 1], points[next]];
    if (after?.atMs === atMs) return after;
    if (before === undefined || after === undefined || after.atMs - before.atMs > GAP_MS) return undefined;
    if (after.calls < before.calls || after.position < before.position || isJump(before, after)) return undefined;
    const part = (atMs - before.atMs) / (after.atMs - before.atMs);
    const between = (field: "position" | "calls" | "callsMs"): number =>
      before[field] + part * (after[field] - before[field]);
    return { atMs, position: between("position"), calls: between("calls"), callsMs: between("callsMs") };
  });
}

/** A restore or a recovery raises the position by more than any group applies, which is one command per microsecond. */
function isJump(from: Point, to: Point): boolean {
  return to.position - from.position > (to.atMs - from.atMs) * 1_000;
}

/** Three digits are more than a chart shows, and keep the status small. */
function rounded(value: number): number {
  return Number(value.toPrecision(3));
}
