/** `mosaik backup`. */

import type { BackupSource } from "../../backup/index.ts";
import {
  checkDestination,
  ExceptedGroups,
  followLinks,
  isUrl,
  OmittedGroups,
  quoted,
  reportComplete,
  reportStored,
  rotate,
  type WrittenBytes,
  warnOfMissingWrites,
  writeAll,
  writeFolder,
  writeWholeFile,
} from "../../backup/index.ts";
import { orAborted } from "../../env/index.ts";
import {
  CliFailure,
  EXIT,
  isPipe,
  isStandardOutput,
  openToWrite,
  withProgress,
  wrongUsage,
} from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import type { BackupCall } from "../commands/backup.ts";
import { isBrokenPipe } from "../signals.ts";
import { backUpSeries } from "./back-up-series.ts";
import { localSource } from "./local-source.ts";
import { withNetworkSource } from "./network-source.ts";

const NO_NODE =
  "no node specified: pass `--data-dir DIR` or set MOSAIK_DATA_DIR. To use the network, pass `--at HOST:PORT` or set MOSAIK_BOOTSTRAP";
const WHY_MARKED =
  "because a group's position fell after it, so the service may have restarted empty: restore that backup, or delete it if you do not need it";
const HOW_TO_RELEASE = "join each such group when the service starts, or name it in `--except` to let that backup go";

/** @returns the exit code */
export async function runBackup(call: BackupCall): Promise<number> {
  const { all, keep, every, "keep-days": keepDays, except = [] } = call.values;
  for (const option of ["keep", "every", "keep-days"] as const)
    if (call.values[option] !== undefined && !all) throw wrongUsage(`\`--${option}\` requires \`--all\``);
  if (except.length > 0 && !all) throw wrongUsage("`--except` requires `--all`");
  if (except.includes("")) throw wrongUsage("`--except` is empty: pass the name of a group");
  const excepted = new ExceptedGroups(except, call.output);
  const withSource = async <T>(work: (source: BackupSource) => Promise<T>): Promise<T> => {
    if (call.settings.prefersDataDir) {
      const source = localSource(call);
      await excepted.checkOnce(() => source.list());
      return work(source);
    }
    if (call.settings.bootstrap === undefined) throw wrongUsage(NO_NODE);
    return withNetworkSource(call, all ? undefined : call.arguments[0], work, excepted);
  };
  if (!all) return withSource(planOne(call));
  const path = destinationOf(call);
  const omitted = new OmittedGroups(excepted.names, call.output);
  let isChecked = false;
  // The check may need the bucket, so it is part of a round, which `--every` retries.
  const withCheck: typeof withSource = async (work) => {
    if (!isChecked) await checkDestination(call, path);
    isChecked = true;
    return withSource((source) => work(omitted.watch(source)));
  };
  if ((every ?? keepDays) === undefined && !isUrl(path)) return withCheck(planAll(call, keep, except, omitted));
  if (keep !== undefined)
    throw wrongUsage("`--keep` cannot be used with a bucket, `--every` or `--keep-days`: use only `--keep-days N`");
  return backUpSeries(call, { path, every, keepDays, except: excepted.names, omitted }, withCheck);
}

/**
 * A backup whose arguments are valid.
 *
 * @returns the exit code
 */
type PlannedBackup = (source: BackupSource) => Promise<number>;
type Call = Pick<CliCall, "arguments" | "signals" | "output">;

function planOne(call: Call): PlannedBackup {
  const { output } = call;
  const [group, path = "-"] = call.arguments;
  if (group === undefined)
    throw wrongUsage("GROUP is missing: mosaik backup GROUP [FILE], or mosaik backup --all FOLDER");
  const isToOutput = isStandardOutput(path);
  if (isToOutput && output.isJson)
    throw wrongUsage("`--json` requires a FILE, because otherwise the backup itself goes to standard output");
  if (isToOutput && process.stdout.isTTY)
    throw wrongUsage("cannot write a binary backup to a terminal: pass a FILE, or use a pipe");
  return async (source) => {
    const pieces = withProgress(output, "backing up", source.read(group));
    const written = isPipe(path)
      ? await writeToPipe(call, path, pieces)
      : await writeWholeFile(await followLinks(path), (write) => writeAll(pieces, write));
    if (written === undefined) return EXIT.no;
    const { bytes, result } = written;
    const { position, entriesLeftOut } = result;
    const text = `${group} at position ${position}, ${bytes} bytes`;
    if (isToOutput) output.note(text);
    else output.print({ group, position, bytes, file: path, entriesLeftOut }, text);
    if (entriesLeftOut === undefined) await reportComplete(call, source, [group]);
    else warnOfMissingWrites(output, "the backup", entriesLeftOut);
    return EXIT.done;
  };
}

function destinationOf(call: Call): string {
  const [path = "", ...more] = call.arguments;
  if (path === "" || more.length > 0 || isStandardOutput(path))
    throw wrongUsage("`--all` takes one folder, and no group or pipe: mosaik backup --all FOLDER");
  return path;
}

function planAll(
  call: Call,
  keep: string | undefined,
  except: readonly string[],
  omitted: OmittedGroups,
): PlannedBackup {
  const { output } = call;
  const path = destinationOf(call);
  if (keep !== undefined && !/^[1-9]\d*$/.test(keep)) throw wrongUsage("`--keep` must be a whole number, at least 1");
  return async (source) => {
    const write = (folder: string): ReturnType<typeof writeFolder> => writeFolder(source, folder, output, except);
    const writeAndRotate = async (): ReturnType<typeof rotate> => {
      const rotated = await rotate(path, Number(keep), write);
      for (const folder of rotated.marked) output.note(`mosaik: keeping ${folder}, ${WHY_MARKED}`);
      for (const { folder, groups } of rotated.lastCopies)
        output.note(
          `mosaik: keeping ${folder}, because it has the last backup of ${quoted(groups)}: ${HOW_TO_RELEASE}`,
        );
      return rotated;
    };
    const written = await (keep === undefined ? write(path) : writeAndRotate()).catch((error) => {
      const { syscall, message } = Object(error) as NodeJS.ErrnoException;
      throw syscall === undefined
        ? error
        : new CliFailure(EXIT.no, "not-written", `cannot write the folder: ${message}`);
    });
    const lines = written.groups.map(({ name, position, bytes }) => `${name} at position ${position}, ${bytes} bytes`);
    output.print(written, [...lines, `saved in ${written.folder}`].join("\n"));
    await reportStored(call, source, written.groups);
    return omitted.exitCode(written.groups);
  };
}

/** @returns undefined if the pipe was closed early, which leaves the backup incomplete */
async function writeToPipe<T>(
  { signals, output }: Pick<CliCall, "signals" | "output">,
  path: string,
  pieces: AsyncGenerator<Uint8Array, T, void>,
): Promise<WrittenBytes<T> | undefined> {
  try {
    const pipe = await openToWrite(path, signals.asked);
    const write = (bytes: Uint8Array): Promise<void> =>
      new Promise((resolve, reject) => {
        pipe.write(bytes, (error) => (error ? reject(error) : resolve()));
      });
    return await writeAll(pieces, (bytes) => orAborted(write(bytes), signals.asked));
  } catch (error) {
    const { code, syscall, message } = error as NodeJS.ErrnoException;
    if (signals.asked.reason !== "SIGPIPE" && !isBrokenPipe(code))
      throw syscall === undefined ? error : new CliFailure(EXIT.no, "not-written", `cannot write the file: ${message}`);
    output.note("mosaik: the pipe was closed before the backup was complete");
    return undefined;
  }
}
