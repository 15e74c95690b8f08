/**
 * Finds out whether two services write to one series. A history is the incarnations of a service's groups on disk.
 *
 * After a restore, one history follows another. They conflict if one continues after a different one has begun, until
 * only one has written for a day.
 */
import { startOf } from "../../groups/index.ts";
import type { BackupGroup } from "../../operate/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import { beforeOption, branchOf, DAY_MS, startMsOf } from "./names.ts";
import type { SeriesPoint } from "./point.ts";
import { inBatches, type SeriesReader } from "./series-reader.ts";

/** Enough for a month. Without a limit, each point of 0.8.0 would cost a request, because it looks like a branch. */
const OUTLINE_POINTS_MAX = 128;

type Groups = readonly Pick<BackupGroup, "name" | "incarnation">[];

export interface Conflict {
  /** The last point of each history, newest first. Empty if there is no conflict. */
  readonly rivals: readonly SeriesPoint[];
  /** From this time, a point of the newest history ends the conflict. */
  readonly endsAtMs: number;
  /** These must not expire: the rivals, and the points that show that an earlier conflict has ended. */
  readonly neededIds: readonly string[];
}

/** Consecutive points among which a group has only one incarnation. */
interface Run {
  readonly incarnation: string;
  readonly points: SeriesPoint[];
}

export function incarnationOf(groups: Groups, group: string): string | undefined {
  return groups.find(({ name }) => name === group)?.incarnation;
}

/** Returns a text that changes if any group gets a new incarnation. */
export function historyOf(groups: Groups): string {
  const incarnations = groups.flatMap(({ incarnation }) => incarnation ?? []);
  return incarnations.sort().join();
}

/** Compares only the groups whose incarnation both sides know. */
export function isOtherHistory({ backup }: SeriesPoint, groups: Groups): boolean {
  return groups.some(({ name, incarnation }) => {
    const stored = incarnationOf(backup.groups, name);
    return incarnation !== undefined && stored !== undefined && stored !== incarnation;
  });
}

/** True if the point has every incarnation of these groups. */
export function isSameHistory({ backup }: SeriesPoint, groups: Groups): boolean {
  return groups.every(({ name, incarnation }) => !incarnation || incarnation === incarnationOf(backup.groups, name));
}

/**
 * Reads the points that show when each history wrote, oldest first: both ends of each branch, and the point after it.
 *
 * @param known - points that need not be read again
 * @param ownIds - the caller's points, which may be newer than the listing
 */
export async function readOutline(
  series: SeriesReader,
  known: readonly SeriesPoint[] = [],
  ownIds: readonly string[] = [],
): Promise<readonly SeriesPoint[]> {
  const ids = [...new Set([...series.ids, ...ownIds])].sort();
  const branches = new Map<string, readonly number[]>();
  for (const [at, branch] of ids.map(branchOf).entries())
    branches.set(branch, [branches.get(branch)?.[0] ?? at, at, at + 1]);
  const indexes = new Set([...branches.values()].flat());
  const read = (id: string) => known.find((point) => point.id === id) ?? series.findPoint(id);
  const points: (SeriesPoint | undefined)[] = [];
  for (const batch of inBatches(ids.filter((_id, at) => indexes.has(at)).slice(-OUTLINE_POINTS_MAX)))
    points.push(...(await Promise.all(batch.map(read))));
  return points.filter((point) => point !== undefined);
}

export function findConflict(outline: readonly SeriesPoint[]): Conflict {
  const lastPoints = new Set<SeriesPoint | undefined>();
  const neededIds: string[] = [];
  let endsAtMs = 0;
  for (const group of new Set(outline.flatMap(({ backup }) => backup.groups.map(({ name }) => name)))) {
    const { open, endedBy } = findConflictingRuns(runsOf(outline, group));
    neededIds.push(...endedBy);
    for (const { points } of open) {
      lastPoints.add(points.findLast(({ backup }) => incarnationOf(backup.groups, group) !== undefined));
      endsAtMs = Math.max(endsAtMs, startMsOf((points[0] as SeriesPoint).id) + DAY_MS);
    }
  }
  const rivals: SeriesPoint[] = [];
  for (const point of outline.filter((one) => lastPoints.has(one)).reverse())
    if (!rivals.some((newer) => isSameHistory(newer, point.backup.groups))) rivals.push(point);
  return { rivals, endsAtMs, neededIds: [...neededIds, ...rivals.map(({ id }) => id)] };
}

function runsOf(outline: readonly SeriesPoint[], group: string): readonly Run[] {
  const runs: Run[] = [];
  for (const point of outline) {
    const incarnation = incarnationOf(point.backup.groups, group);
    if (incarnation !== undefined && incarnation !== runs.at(-1)?.incarnation) runs.push({ incarnation, points: [] });
    runs.at(-1)?.points.push(point);
  }
  return runs;
}

/** Returns the runs that are still in conflict, and two points a day apart that ended the conflict before that. */
function findConflictingRuns(runs: readonly Run[]): { open: readonly Run[]; endedBy: readonly string[] } {
  let from = runs.length;
  let settledAt = 0;
  let endedBy: readonly string[] = [];
  for (const [at, run] of runs.entries()) {
    // The ages also reveal a host that returns after its own points have expired.
    const isOlder = at > 0 && originOf(run).atUs < originOf(runs[at - 1] as Run).atUs;
    const firstAt = runs.findIndex(({ incarnation }) => incarnation === run.incarnation);
    if (isOlder || firstAt < at) from = Math.min(from, Math.max(firstAt, settledAt), at - 1);
    const lastId = (run.points.at(-1) as SeriesPoint).id;
    const dayBefore = run.points.findLast(({ id }) => startMsOf(lastId) - startMsOf(id) >= DAY_MS);
    if (dayBefore === undefined) continue;
    if (from < at) endedBy = [dayBefore.id, lastId];
    [from, settledAt] = [runs.length, at];
  }
  return { open: runs.slice(from), endedBy };
}

function originOf({ incarnation }: { readonly incarnation?: string | undefined }): {
  isRestored: boolean;
  atUs: number;
} {
  const { position, tokenBase } = startOf(incarnation as IncarnationId | undefined);
  return { isRestored: position > 0, atUs: position + tokenBase };
}

export function describeRivals(label: string, rivals: readonly SeriesPoint[]): string {
  const parts = rivals.map(({ id, host, backup, missing }) => {
    const lacks = missing.length > 0 ? ` without ${missing.join(", ")}` : "";
    return `${host ?? "an unknown host"}, last at ${backup.createdAt}${lacks}${describeOrigin(backup.groups)} (${beforeOption(id)})`;
  });
  return `services with different data have written to ${label}: ${parts.join("; ")}`;
}

/** Pods and containers often have the same or a meaningless name, so this helps to recognize production. */
function describeOrigin(groups: Groups): string {
  const [first] = groups
    .map(originOf)
    .filter(({ atUs }) => atUs > 0)
    .sort((a, b) => a.atUs - b.atUs);
  if (first === undefined) return "";
  return `, ${first.isRestored ? "restored" : "started empty"} at ${new Date(first.atUs / 1_000).toISOString()}`;
}
