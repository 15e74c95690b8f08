/** `mosaik restore --all`, which reads a series itself and passes any other source on. */
import { existsSync, promises as files, statSync } from "node:fs";
import { join } from "node:path";
import type { RebuiltBackup } from "../../backup/index.ts";
import {
  beforeOption,
  checkDestination,
  choosePoint,
  describeRange,
  encodeManifest,
  explainDamage,
  inFolders,
  isPlaceholder,
  isUrl,
  listContent,
  MANIFEST_FILE,
  openDestination,
  parseBefore,
  pointIdOf,
  rebuild,
  SeriesDamage,
  type SeriesPoint,
  SeriesReader,
  writeWholeFile,
} from "../../backup/index.ts";
import { EXIT, wrongUsage } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import { findReasonToSkip, isOwnRestoreUnfinished, reportSkipped } from "./if-empty.ts";
import { describeBackup, restoreAll } from "./restore-all.ts";

type Call = Pick<CliCall, "output" | "settings" | "signals">;

export interface RestoreArguments {
  readonly source: string;
  readonly yes: string | undefined;
  readonly before: string | undefined;
  readonly into: string | undefined;
  readonly ifEmpty: boolean;
}

/** @returns the exit code */
export async function restoreFrom(
  call: Call,
  { source, yes, before, into, ifEmpty }: RestoreArguments,
): Promise<number> {
  const { output, settings } = call;
  const signal = call.signals.asked;
  const limit = before === undefined ? undefined : parseBefore(before);
  const skip = (reason: string): number => {
    reportSkipped(output, reason);
    return EXIT.done;
  };
  const reason = ifEmpty ? await findReasonToSkip(settings) : undefined;
  if (reason !== undefined) return skip(reason);
  await checkDestination(call, source);
  if (!isSeries(source, ifEmpty)) {
    if ((before ?? into) === undefined) return restoreAll(call, source, yes, ifEmpty);
    throw wrongUsage(
      `\`--before\` and \`--into\` need a series from \`mosaik backup --every\`, but ${source} has none`,
    );
  }
  const series = await SeriesReader.open(openDestination(source, settings.variables, signal));
  const isEmpty = [...series.files].every(([name, bytes]) => isPlaceholder(name, bytes));
  if (ifEmpty && isEmpty && !isOwnRestoreUnfinished(settings.requireDataDir())) {
    output.note(`mosaik: ${series.destination.label} has no backup, so the service starts empty`);
    return skip("there is no backup");
  }
  let chosen: SeriesPoint | undefined;
  try {
    const point = await choosePoint(series, limit, output);
    chosen = point;
    const host = point.host === undefined ? "" : `, of ${point.host},`;
    const backup: RebuiltBackup = {
      manifest: point.backup,
      origin: `${describeRange(series)}\nthe chosen one${host} was complete at ${point.completedAt} (${beforeOption(point.id)})`,
      writeFiles: (folder) => rebuild(series, point, folder, signal),
    };
    return await (into === undefined ? restoreAll(call, backup, yes, ifEmpty) : restoreInto(call, backup, into));
  } catch (error) {
    throw error instanceof SeriesDamage ? await explainDamage(series, error, chosen) : error;
  }
}

function isSeries(source: string, mayBeEmpty: boolean): boolean {
  if (isUrl(source)) return true;
  if (!existsSync(source) || !statSync(source).isDirectory()) return false;
  const names = listContent(source);
  return names.length === 0 ? mayBeEmpty : names.some((name) => pointIdOf(name) !== undefined);
}

/** Writes a plain backup, or nothing. */
async function restoreInto({ output }: Call, backup: RebuiltBackup, folder: string): Promise<number> {
  const { manifest } = backup;
  if (listContent(folder).length > 0) throw wrongUsage("the folder of `--into` is not empty: choose a new one");
  await inFolders([folder], async () => {
    try {
      await backup.writeFiles(folder);
      await writeWholeFile(join(folder, MANIFEST_FILE), (write) => write(Buffer.from(encodeManifest(manifest))));
    } catch (error) {
      for (const { file } of manifest.groups) await files.rm(join(folder, file), { force: true });
      throw error;
    }
  });
  output.print({ ...manifest, folder }, `${describeBackup(manifest, backup)}\nsaved in ${folder}`);
  return EXIT.done;
}
