/** `mosaik backup --all` to a series, once or with `--every`. */
import { promises as files } from "node:fs";
import { dirname, resolve } from "node:path";
import type { BackupSource, OmittedGroups, SeriesPoint } from "../../backup/index.ts";
import { beforeOption, DAY_MS, isBucket, openDestination, reportStored, SeriesWriter } from "../../backup/index.ts";
import { realEnv } from "../../env/index.ts";
import { realFileSystem } from "../../storage/file/index.ts";
import { CliFailure, EXIT, failureOf, wrongUsage } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import { countOf, durationMs } from "../settings.ts";
import { runRounds } from "./run-rounds.ts";

const DEFAULT_KEEP_DAYS = 7;

type Call = Pick<CliCall, "output" | "settings" | "signals">;

export interface SeriesArguments {
  readonly path: string;
  readonly every: string | undefined;
  readonly keepDays: string | undefined;
  readonly except: readonly string[];
  readonly omitted: OmittedGroups;
}

/**
 * @param withSource - finds the node, which may be a different one in each round.
 * @returns the exit code
 */
export async function backUpSeries(
  call: Call,
  { path, every, keepDays: days, except, omitted }: SeriesArguments,
  withSource: (work: (source: BackupSource) => Promise<void>) => Promise<void>,
): Promise<number> {
  const { output, settings } = call;
  const signal = call.signals.asked;
  const intervalMs = every === undefined ? undefined : intervalMsOf(every);
  const keepDays = days === undefined ? DEFAULT_KEEP_DAYS : countOf("keep-days", days);
  const destination = openDestination(path, settings.variables, signal);
  const place = isBucket(path) ? destination.label : `the folder ${resolve(path)}`;
  let mayCreateFolder = !isBucket(path);
  const writer = new SeriesWriter({ destination, except, keepDays, intervalMs, output, nowMs: Date.now });
  let missing: readonly string[] = [];
  let stored: Parameters<typeof reportStored>[2] = [];
  const round = async (isLast: boolean): Promise<void> => {
    await withSource(async (source) => {
      if (mayCreateFolder) {
        // Wait for the service, because its `restore --if-empty` would take a new folder to mean that there is no
        // backup.
        await source.list();
        const created = await files.mkdir(path, { recursive: true, mode: 0o700 });
        if (created !== undefined) await realFileSystem().syncDirectory(dirname(resolve(created)));
        mayCreateFolder = false;
      }
      if (isLast) await checkJoined(source, missing);
      const { point, groups, hasConflict } = await writer.addPoint(source);
      missing = point?.missing ?? missing;
      if (point !== undefined) printPoint(call, point, place);
      stored = groups.map(({ entry, entriesLeftOut }) => ({ name: entry.name, entriesLeftOut }));
      await reportStored(call, source, stored, hasConflict);
    });
    if (isLast) return;
    await writer.expire().catch((error: unknown) => {
      if (signal.aborted) return;
      output.note(`mosaik: the backup is complete, but expired ones were not deleted: ${failureOf(error).message}`);
    });
  };
  if (intervalMs !== undefined) return runRounds(call, { env: realEnv(), intervalMs }, round);
  await round(false);
  return omitted.exitCode(stored);
}

/**
 * A second point without a group counts as complete, so it must not follow immediately while the service is closing its
 * groups.
 */
async function checkJoined(source: BackupSource, names: readonly string[]): Promise<void> {
  const { groups } = await source.list();
  const absent = names.find((name) => !groups.some((group) => group.name === name));
  if (absent !== undefined) throw new CliFailure(EXIT.no, "no-group", `the node has left \`${absent}\``);
}

function intervalMsOf(text: string): number {
  const intervalMs = /^(\d+(\.\d+)?[smh])+$/.test(text) ? (durationMs("every", text) ?? 0) : 0;
  if (intervalMs >= 1_000 && intervalMs <= DAY_MS) return intervalMs;
  throw wrongUsage("`--every` must be a duration from `1s` to `24h`, such as `30s`, `1m` or `2h`");
}

function printPoint(
  { output }: Call,
  { id, base, backup, completedAt, pages, missing }: SeriesPoint,
  place: string,
): void {
  const isFull = base === null;
  const storedBytes = pages.reduce((sum, one) => sum + (one?.bytes ?? 0), 0);
  const text = `stored ${isFull ? "a full backup" : "an increment"} of ${backup.network} from ${backup.createdAt} (${beforeOption(id)}), ${storedBytes} bytes`;
  output.print({ point: id, isFull, storedBytes, completedAt, missing, ...backup }, `${text}, in ${place}`);
}
