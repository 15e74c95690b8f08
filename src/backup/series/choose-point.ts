/** Picks the point to restore, and reports what the operator should know about that choice. */

import type { Output } from "../../terminal/index.ts";
import { CliFailure, EXIT, wrongUsage } from "../../terminal/index.ts";
import { isExcepted } from "../save/excepted-groups.ts";
import { fallenGroups } from "../save/fallen-groups.ts";
import { hasGroup, quoted } from "../save/manifest.ts";
import { describeRivals, findConflict, readOutline } from "./histories.ts";
import { beforeOption, describePoint, isPointId, pointIdOf, startMsOf } from "./names.ts";
import type { SeriesPoint } from "./point.ts";
import type { SeriesReader } from "./series-reader.ts";

const TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?) ?(?:Z|UTC|([+-]\d\d)(?::?(\d\d))?)$/;

/**
 * Parses the value of `--before`.
 *
 * @returns a point's id, or a time in milliseconds
 * @throws `CliFailure`
 */
export function parseBefore(text: string): string | number {
  const id = pointIdOf(text) ?? text;
  if (isPointId(id)) return id;
  const [, day, time, zoneHours = "+00", zoneMinutes = "00"] = TIME.exec(text) ?? [];
  const timeMs = Date.parse(`${day}T${time}${zoneHours}:${zoneMinutes}`);
  // `Date` turns February 30 into a day in March.
  if (day !== undefined && !Number.isNaN(timeMs) && new Date(day).toJSON()?.startsWith(day)) return timeMs;
  const examples = "2027-01-05T14:03:00Z or 2027-01-05T15:03:00+01:00";
  throw wrongUsage(`\`--before\` must be a time with a zone, such as ${examples}, or the id of a backup`);
}

export function describeRange({ destination, ids }: SeriesReader): string {
  const [first, last] = [ids[0], ids.at(-1)];
  if (first === undefined || last === undefined) return `${destination.label} has no complete backup`;
  if (first === last) return `${destination.label} has 1 backup, from ${describePoint(first)}`;
  return `${destination.label} has ${ids.length} backups, from ${describePoint(first)} to ${describePoint(last)}`;
}

/**
 * @param before - from `parseBefore`
 * @throws `SeriesDamage`, `CliFailure`
 */
export async function choosePoint(
  series: SeriesReader,
  before: string | number | undefined,
  output: Pick<Output, "note">,
): Promise<SeriesPoint> {
  if (typeof before !== "string") await checkConflict(series, before !== undefined, output);
  for (const id of [...series.ids].reverse()) {
    if (typeof before === "string" && id !== before) continue;
    if (typeof before === "number" && startMsOf(id) > before) continue;
    const point = await series.readPoint(id);
    if (typeof before === "number" && Date.parse(point.completedAt) > before) continue;
    const chosen = before === undefined ? await chooseDefault(series, point, output) : point;
    await warnOfEarlierPoints(series, chosen, output);
    return chosen;
  }
  const text =
    series.ids.length > 0
      ? `no backup ${typeof before === "string" ? "has that id" : "was complete by that time"}: ${describeRange(series)}`
      : `${describeRange(series)}${series.files.size > 0 ? ", but is not empty" : ""}: check its name`;
  throw new CliFailure(EXIT.no, "no-backup", `${text}. Nothing was changed`);
}

/** Goes back by at most one point, because each point lacks a group if the service keeps closing groups. */
async function chooseDefault(
  series: SeriesReader,
  latest: SeriesPoint,
  output: Pick<Output, "note">,
): Promise<SeriesPoint> {
  const previousId = series.ids.at(-2);
  if (latest.missing.length === 0 || previousId === undefined) return latest;
  const previous = await series.readPoint(previousId);
  // A second command may have stored that point, and missed the same groups.
  const regained = latest.missing.filter((group) => hasGroup(previous.backup, group));
  if (regained.length === 0) return latest;
  const added = latest.backup.groups.map(({ name }) => name).filter((name) => !hasGroup(previous.backup, name));
  const text = `the backup from ${latest.backup.createdAt} lacks ${quoted(regained)}, so the one before it is used`;
  const loss = added.length > 0 ? `, although that one lacks ${quoted(added)}` : "";
  output.note(`mosaik: ${text}${loss}. To restore the latest instead, pass ${beforeOption(latest.id)}`);
  return previous;
}

/** @throws `CliFailure` if two services write to the series, unless the operator has chosen a time */
async function checkConflict(series: SeriesReader, hasTime: boolean, output: Pick<Output, "note">): Promise<void> {
  const { rivals } = findConflict(await readOutline(series));
  if (rivals.length === 0) return;
  const text = describeRivals(series.destination.label, rivals);
  if (hasTime) return output.note(`mosaik: ${text}. A time can select a backup of any of them, so check its host.`);
  const fix = "Pass the `--before` of the one that you want. Nothing was changed";
  const histories = rivals.map(({ id, host }) => ({ host, before: id }));
  throw new CliFailure(EXIT.no, "backup-conflict", `${text}. ${fix}`, { histories });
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
    const last = isExcepted(backup.except, group) ? undefined : await series.findPoint(lastId);
    if (last !== undefined) warn(last, `has \`${group}\`, which the chosen one lacks`);
  }
}

function howToRestore({ id }: SeriesPoint): string {
  return `To restore it instead, pass ${beforeOption(id)}`;
}
