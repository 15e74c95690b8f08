/** Picks the point to restore, and reports what the operator should know about that choice. */
import { fallenGroups } from "../backup/manifest.ts";
import { EXIT } from "../cli-command.ts";
import { CliFailure, wrongUsage } from "../cli-failure.ts";
import type { Output } from "../output.ts";
import { startMsOf, startTimeOf } from "./names.ts";
import type { SeriesPoint } from "./point.ts";
import type { SeriesReader } from "./series-reader.ts";

const TIME = /^(\d{4}-\d\d-\d\d)T\d\d:\d\d(:\d\d(\.\d{1,9})?)?(Z|[+-]\d\d:?\d\d)$/;

/** Parses the value of `--before`. @throws `CliFailure` */
export function parseBefore(text: string): number {
  const day = TIME.exec(text)?.[1];
  const timeMs = Date.parse(text);
  // `Date` turns February 30 into a day in March.
  if (day !== undefined && !Number.isNaN(timeMs) && new Date(day).toJSON()?.startsWith(day)) return timeMs;
  throw wrongUsage("`--before` must be a time with a zone, such as 2027-01-05T14:03:00Z or 2027-01-05T15:03:00+01:00");
}

export function describeRange({ destination, ids }: SeriesReader): string {
  const [first, last] = [ids[0], ids.at(-1)];
  if (first === undefined || last === undefined) return `${destination.label} has no complete backup`;
  if (first === last) return `${destination.label} has 1 backup, from ${startTimeOf(first)}`;
  return `${destination.label} has ${ids.length} backups, from ${startTimeOf(first)} to ${startTimeOf(last)}`;
}

/** @throws `SeriesDamage`, `CliFailure` */
export async function choosePoint(
  series: SeriesReader,
  beforeMs: number | undefined,
  output: Pick<Output, "note">,
): Promise<SeriesPoint> {
  for (const id of [...series.ids].reverse()) {
    if (beforeMs !== undefined && startMsOf(id) > beforeMs) continue;
    const point = await series.readPoint(id);
    if (beforeMs !== undefined && Date.parse(point.completedAt) > beforeMs) continue;
    if (beforeMs === undefined && point.missing.length > 0 && id !== series.ids[0]) {
      const text = `the backup from ${point.backup.createdAt} lacks ${quoted(point.missing)}, so the one before it is used`;
      output.note(`mosaik: ${text}. ${howToRestore(point)}`);
      continue;
    }
    await warnOfEarlierPoints(series, point, output);
    return point;
  }
  const text =
    series.ids.length > 0
      ? `no backup was complete by that time: ${describeRange(series)}`
      : `${describeRange(series)}${series.files.size > 0 ? ", but is not empty" : ""}: check its name`;
  throw new CliFailure(EXIT.no, "no-backup", `${text}. Nothing was changed`);
}

async function warnOfEarlierPoints(
  series: SeriesReader,
  { id, backup, lastSeen }: SeriesPoint,
  output: Pick<Output, "note">,
): Promise<void> {
  const warn = (earlier: SeriesPoint, text: string): void =>
    output.note(`mosaik: the earlier backup from ${earlier.backup.createdAt} ${text}. ${howToRestore(earlier)}`);
  for (const markedId of series.markedIds) {
    const marked = markedId < id ? await series.findPoint(markedId) : undefined;
    const fallen = marked === undefined ? [] : fallenGroups(marked.backup, backup);
    if (marked !== undefined && fallen.length > 0)
      warn(marked, `is further ahead in ${quoted(fallen)}, so the service may have restarted empty`);
  }
  for (const { group, id: lastId } of lastSeen) {
    const last = backup.except?.includes(group) ? undefined : await series.findPoint(lastId);
    if (last !== undefined) warn(last, `has \`${group}\`, which the chosen one lacks`);
  }
}

function howToRestore({ completedAt }: SeriesPoint): string {
  return `To restore it instead, pass \`--before ${completedAt}\``;
}

function quoted(groups: readonly string[]): string {
  return groups.map((group) => `\`${group}\``).join(", ");
}
