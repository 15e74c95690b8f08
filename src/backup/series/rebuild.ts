/** Turns a point back into the files of a plain backup. */
import { promises as files, writeSync } from "node:fs";
import { join } from "node:path";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import { readFile } from "../restore/entries.ts";
import { hashOf } from "../restore/verify-all.ts";
import { quoted } from "../save/manifest.ts";
import { findConflict, isOtherHistory, readOutline } from "./histories.ts";
import { beforeOption, manifestName, pointIdOf } from "./names.ts";
import { PAGE_BYTES } from "./pages.ts";
import { SeriesDamage, type SeriesPoint } from "./point.ts";
import type { SeriesReader } from "./series-reader.ts";

/**
 * Writes each group's file durably. Increments are applied in place, so a file is hashed only once.
 *
 * @throws `SeriesDamage`
 */
export async function rebuild(
  series: SeriesReader,
  { id, backup }: SeriesPoint,
  folder: string,
  signal: AbortSignal,
): Promise<void> {
  const chain = await series.readChain(id);
  for (const group of backup.groups) {
    const path = join(folder, group.file);
    const file = await files.open(path, "wx", 0o600);
    try {
      await series.readPages(chain, group, (index, page) => {
        for (let at = 0; at < page.length; )
          at += writeSync(file.fd, page, at, page.length - at, index * PAGE_BYTES + at);
      });
      if ((await file.stat()).size > group.bytes) await file.truncate(group.bytes);
      await file.sync();
    } finally {
      await file.close();
    }
    if ((await hashOf(readFile(path, signal))) !== group.sha256) throw new SeriesDamage(manifestName(id));
  }
}

/**
 * Returns an error that names the last point before the damage whose files are all intact. During a conflict, it stays
 * in the chosen history.
 */
export async function explainDamage(
  series: SeriesReader,
  damage: SeriesDamage,
  chosen: SeriesPoint | undefined,
): Promise<CliFailure> {
  const text = `${damage.message} in ${series.destination.label}, so nothing was changed`;
  const { rivals } = findConflict(await readOutline(series));
  let damagedId = pointIdOf(damage.file) as string;
  for (const id of [...series.ids].reverse()) {
    if (id >= damagedId) continue;
    try {
      const point = await series.readPoint(id);
      const { backup, completedAt, missing } = point;
      if (chosen !== undefined && isOtherHistory(point, chosen.backup.groups) && rivals.length > 0) continue;
      await series.verify(id);
      const lacks = missing.length > 0 ? `, but lacks ${quoted(missing)}` : "";
      const fix = `The last good backup is from ${backup.createdAt}${lacks}: pass ${beforeOption(id)}`;
      return new CliFailure(EXIT.no, damage.code, `${text}. ${fix}`, { lastGood: completedAt });
    } catch (error) {
      if (!(error instanceof SeriesDamage)) throw error;
      damagedId = pointIdOf(error.file) as string;
    }
  }
  return new CliFailure(EXIT.no, damage.code, `${text}. No earlier backup is intact`);
}
