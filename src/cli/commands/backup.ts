import { orAborted } from "../../env/index.ts";
import { followLinks, type WrittenBytes, writeAll, writeWholeFile } from "../atomic-file.ts";
import { ExceptedGroups } from "../backup/excepted-groups.ts";
import { localSource } from "../backup/local-source.ts";
import { quoted } from "../backup/manifest.ts";
import { withNetworkSource } from "../backup/network-source.ts";
import { reportComplete, reportStored, warnOfMissingWrites } from "../backup/report.ts";
import type { BackupSource } from "../backup/source.ts";
import { UnjoinedWarning } from "../backup/unjoined-warning.ts";
import { type CliCall, defineCommand, EXIT } from "../cli-command.ts";
import { CliFailure, wrongUsage } from "../cli-failure.ts";
import { isPipe, isStandardOutput, openToWrite } from "../pipes.ts";
import { withProgress } from "../progress.ts";
import { isUrl } from "../series/names.ts";
import { NETWORK_OPTIONS, OPERATOR_OPTIONS } from "../settings.ts";
import { isBrokenPipe } from "../signals.ts";

const NO_NODE =
  "no node specified: pass `--data-dir DIR` or set MOSAIK_DATA_DIR. To use the network, pass `--at HOST:PORT` or set MOSAIK_BOOTSTRAP";
const WHY_MARKED =
  "because a group's position fell after it, so the service may have restarted empty: restore that backup, or delete it if you do not need it";
const HOW_TO_RELEASE = "join each such group when the service starts, or name it in `--except` to let that backup go";

export const backup = defineCommand({
  name: "backup",
  parameters: "[GROUP] [FILE]",
  summary: "writes the state of a running group to a file, or of all groups to a folder",
  details: `
Run it on a node's host as the service's user, or use --at with the secrets and
tickets of an observer. GROUP saves one group, even without a quorum, to FILE or
standard output. Backups are not encrypted. A database's is a SQLite file.

\`--all FOLDER\` saves all groups into an empty folder, and needs a quorum to keep
each outbox consistent with the queues it feeds. With --every, --keep-days or
\`s3://BUCKET/PREFIX\`, it adds to a series of daily full backups and increments.`,
  example: "mosaik backup orders orders.backup --data-dir data",
  usesNetwork: false,
  options: {
    all: { type: "boolean", help: "save all groups into the folder that is the only argument" },
    keep: { type: "string", value: "N", help: "with --all: add a dated subfolder, and keep the latest N" },
    every: { type: "string", value: "1m", help: "with --all: add to a series until stopped" },
    "keep-days": { type: "string", value: "7", help: "with --all: how long a series keeps backups" },
    except: { type: "string", multiple: true, value: "GROUP", help: "with --all: leave out a group; may be repeated" },
    ...NETWORK_OPTIONS,
    ...OPERATOR_OPTIONS,
  },
  async run(call) {
    const { all, keep, every, "keep-days": keepDays, except = [] } = call.values;
    for (const option of ["keep", "every", "keep-days"] as const)
      if (call.values[option] !== undefined && !all) throw wrongUsage(`\`--${option}\` requires \`--all\``);
    if (except.length > 0 && !all) throw wrongUsage("`--except` requires `--all`");
    if (except.includes("")) throw wrongUsage("`--except` is empty: pass the name of a group");
    const excepted = new ExceptedGroups(except, call.output);
    const withSource = async <T>(work: (source: BackupSource) => Promise<T>): Promise<T> => {
      if (call.settings.prefersDataDir) {
        const source = localSource(call);
        await excepted.checkOnce(async () => (await source.list()).groups.map(({ name }) => name));
        return work(source);
      }
      if (call.settings.bootstrap === undefined) throw wrongUsage(NO_NODE);
      return withNetworkSource(call, all ? undefined : call.arguments[0], work, excepted);
    };
    if (!all) return withSource(planOne(call));
    const path = destinationOf(call);
    const { checkDestination } = await import("../destination/check-destination.ts");
    const unjoined = new UnjoinedWarning(excepted.names, call.output);
    let isChecked = false;
    // The check may need the bucket, so it is part of a round, which `--every` retries.
    const withCheck: typeof withSource = async (work) => {
      if (!isChecked) await checkDestination(call, path);
      isChecked = true;
      return withSource((source) => work(unjoined.watch(source)));
    };
    if ((every ?? keepDays) === undefined && !isUrl(path)) return withCheck(planAll(call, keep, except));
    if (keep !== undefined)
      throw wrongUsage("`--keep` cannot be used with a bucket, `--every` or `--keep-days`: use only `--keep-days N`");
    const { backUpSeries } = await import("../series/back-up-series.ts");
    return backUpSeries(call, { path, every, keepDays, except: excepted.names }, withCheck);
  },
});

/** A backup whose arguments are valid. @returns the exit code */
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

function planAll(call: Call, keep: string | undefined, except: readonly string[]): PlannedBackup {
  const { output } = call;
  const path = destinationOf(call);
  if (keep !== undefined && !/^[1-9]\d*$/.test(keep)) throw wrongUsage("`--keep` must be a whole number, at least 1");
  return async (source) => {
    const { writeFolder } = await import("../backup/write-folder.ts");
    const { rotate } = await import("../backup/rotation.ts");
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
    return EXIT.done;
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
