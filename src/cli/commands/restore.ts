import { existsSync, promises as files } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { CheckedBackup, FoundGroup } from "../../operate/index.ts";
import { writeWholeFile } from "../atomic-file.ts";
import { type CliCall, defineCommand, EXIT } from "../cli-command.ts";
import { CliFailure, wrongUsage } from "../cli-failure.ts";
import { isPipe, isStandardInput, readPipe } from "../pipes.ts";
import { withProgress } from "../progress.ts";
import { operateGroup } from "../send-admin-task.ts";
import { NETWORK_OPTIONS, OPERATOR_OPTIONS } from "../settings.ts";
import { shellWord } from "../shell-quoting.ts";

export const restore = defineCommand({
  name: "restore",
  parameters: "GROUP FILE",
  summary: "restores a group from a backup when the service next starts",
  details: `
Run it on one node's host, as the service's user. It verifies FILE and copies it
into the data directory. Then start exactly as many nodes as \`expect\` specifies,
including this one. The group becomes available once they all have the state.
It changes nothing if the group exists there, or if FILE is a backup of a group
with a different name. To roll a group back, first run \`mosaik discard\` on all its nodes.
FILE may be a pipe, or \`-\` for standard input.
For a database, FILE is any SQLite file. The command tries the whole import, which
needs disk space for two more copies. It rejects a file that was copied from a
running or crashed member, because that lacks the latest writes.

Exit codes: 0 done, 1 rejected.`,
  example: "mosaik restore orders orders.backup --data-dir new-data",
  usesNetwork: false,
  options: {
    "from-group": { type: "string", value: "NAME", help: "restore a backup of group NAME as GROUP" },
    "accept-data-loss": { type: "string", value: "GROUP", help: "restore a member's file without its journal" },
    ...OPERATOR_OPTIONS,
    network: NETWORK_OPTIONS.network,
  },
  async run(call) {
    const { output, settings, signals } = call;
    const [group = "", file = ""] = call.arguments;
    if (isStandardInput(file) && process.stdin.isTTY)
      throw wrongUsage("cannot read a binary backup from a terminal: pass a FILE, or use a pipe");
    const accepted = call.values["accept-data-loss"];
    if (accepted !== undefined && accepted !== group)
      throw wrongUsage("`--accept-data-loss` does not match GROUP: nothing was changed");
    const acceptsLoss = accepted !== undefined;
    const { checkBackup, checkKind, checkRoomFor, RestoreFolder, readPieces } = await import("../../operate/index.ts");
    const { realFileSystem } = await import("../../storage/file/index.ts");
    const dataDir = resolve(settings.requireDataDir());
    await checkNotShared(dataDir);
    const real = realFileSystem();
    const read = (doing: string): AsyncGenerator<Uint8Array, void, void> =>
      withProgress(output, doing, isPipe(file) ? readPipe(file, signals.asked) : readPieces(real, file));
    const verify = async (pieces: AsyncIterable<Uint8Array>): Promise<CheckedBackup> => {
      const backup = await checkBackup(pieces, signals.asked);
      checkSource(file === "-" ? "standard input" : file, backup.group, call.values["from-group"] ?? group);
      return backup;
    };
    const checkRoom = async (backup: CheckedBackup | undefined): Promise<FoundGroup | undefined> => {
      const found = await findGroup(call, group);
      if (backup !== undefined) checkKind(group, backup, found);
      await checkRoomFor(group, dataDir, found, () => settings.requireNetwork());
      return found;
    };
    // A pipe can be read only once, so it is verified only while it is copied.
    const verified = isPipe(file) ? undefined : await verify(read("verifying"));
    if (verified?.isDatabase === true) await checkJournals(file, acceptsLoss);
    await checkRoom(verified);

    const folder = new RestoreFolder(real, dataDir);
    const path = folder.pathOf(group);
    await checkOwner(dataDir);
    const { backup, bytes, found } = await inFolders([dataDir, folder.path], () =>
      writeWholeFile(path, async (write, part) => {
        const copied = await copyVerified(read("copying"), write, verify);
        if (copied.backup.isDatabase === true) {
          await checkRoom(copied.backup);
          await checkImport(call, part, readPieces(real, part), acceptsLoss);
        }
        // The group may have formed meanwhile.
        return { ...copied, found: await checkRoom(copied.backup) };
      }),
    );
    await giveToOwner(dataDir, [folder.path, path]);
    const { position, isDatabase } = backup;
    const what = isDatabase ? "from a SQLite file" : `at position ${position}`;
    output.print({ group, position, bytes, file: path }, `${group} ${what}, ${bytes} bytes: ${whenTaken(found)}`);
    return EXIT.done;
  },
});

/** No worker looks for a backup in the directory that they share, so they would start empty. @throws `CliFailure` */
async function checkNotShared(dataDir: string): Promise<void> {
  const names = await files.readdir(dataDir).catch((): string[] => []);
  const worker = names.sort().find((name) => /^worker-\d+$/.test(name));
  if (worker !== undefined && !names.includes("identity"))
    throw wrongUsage(`${dataDir} has one folder per worker: pass one of them, such as ${join(dataDir, worker)}`);
}

/** Writes each piece as `verify` reads it, so that input that is not a backup is rejected before it fills the disk. */
async function copyVerified(
  pieces: AsyncIterable<Uint8Array>,
  write: (bytes: Uint8Array) => Promise<void>,
  verify: (pieces: AsyncIterable<Uint8Array>) => Promise<CheckedBackup>,
): Promise<{ readonly backup: CheckedBackup; readonly bytes: number }> {
  let bytes = 0;
  let writing = Promise.resolve();
  async function* copied(): AsyncGenerator<Uint8Array, void, void> {
    for await (const piece of pieces) {
      writing = write(piece);
      await writing;
      bytes += piece.length;
      yield piece;
    }
  }
  // `verify` would report a failed write as a failed read.
  const backup = await verify(copied()).finally(() => writing);
  return { backup, bytes };
}

/** Only SQLite can tell whether the service will accept the file. @throws `snapshot-refused`, `CliFailure` */
async function checkImport(
  { output, signals }: Pick<CliCall, "output" | "signals">,
  path: string,
  pieces: AsyncGenerator<Uint8Array, void, void>,
  acceptsLoss: boolean,
): Promise<void> {
  const { acceptMissingWrites, tryImport } = await import("../../sqlite/check/index.ts");
  if (acceptsLoss && acceptMissingWrites(dirname(path), basename(path)))
    output.note("mosaik: the file lacks the writes in its member's journal");
  await tryImport(withProgress(output, "checking", pieces), `${path}.check`, signals.asked);
}

/** Creates the directories that are missing, and removes those again if `work` fails. */
async function inFolders<T>(paths: readonly string[], work: () => Promise<T>): Promise<T> {
  const missing = paths.filter((path) => !existsSync(path));
  try {
    for (const path of missing) await makeFolder(path);
    return await work();
  } catch (error) {
    for (const path of missing.reverse()) await files.rmdir(path).catch(() => undefined);
    throw error;
  }
}

/** @param source - undefined for a backup that does not name its group @throws `CliFailure` */
function checkSource(file: string, source: string | undefined, expected: string): void {
  if (source === undefined || source === expected) return;
  const text = `${file} is a backup of group \`${source}\`, not of \`${expected}\``;
  const fix = `use the right file, or pass \`--from-group ${shellWord(source) ?? "NAME"}\` to restore it under a different name`;
  throw new CliFailure(EXIT.no, "wrong-group", `${text}: ${fix}`);
}

/** A SQLite file without its journal lacks its latest writes, or has half of a transaction. @throws `CliFailure` */
async function checkJournals(file: string, acceptsLoss: boolean): Promise<void> {
  const target = await files.realpath(file);
  const copy = "copy the database with `VACUUM INTO` in `sqlite3`, and restore that copy";
  const fixes = {
    "-wal": copy,
    "-journal": copy,
    // Version 0.5.0 does not flag a member's file, so only this shows what it lacks.
    ".journal": "use `mosaik backup`, or pass `--accept-data-loss GROUP` to do without the latest writes",
  };
  for (const [ending, fix] of Object.entries(fixes)) {
    const journal = target + ending;
    if ((acceptsLoss && ending === ".journal") || !(await hasContent(journal))) continue;
    throw new CliFailure(EXIT.no, "not-readable", `${file} is incomplete without ${journal}: ${fix}`);
  }
}

/** SQLite empties a journal that it no longer needs, or overwrites its start with zeros. */
async function hasContent(path: string): Promise<boolean> {
  if (!existsSync(path)) return false;
  const journal = await files.open(path);
  const { buffer } = await journal.read(Buffer.alloc(1)).finally(() => journal.close());
  return buffer[0] !== 0;
}

function whenTaken(found: FoundGroup | undefined): string {
  if (found === undefined) return "it will be restored when the service next starts";
  return found.isRestoring ? "the service will restore it within a few seconds" : "restart the service to restore it";
}

/** Asks the node in the data directory. @returns undefined if none runs there @throws `CliFailure` */
async function findGroup(call: Pick<CliCall, "settings" | "signals">, group: string): Promise<FoundGroup | undefined> {
  try {
    return (await operateGroup(call, { task: "find-for-restore", group })) as FoundGroup;
  } catch (error) {
    if (error instanceof CliFailure && error.exitCode === EXIT.unreachable) return undefined;
    throw error;
  }
}

/** The service's user could not open a data directory created by root. @throws `CliFailure` */
async function checkOwner(dataDir: string): Promise<void> {
  if (process.geteuid?.() !== 0 || existsSync(dataDir)) return;
  const text = `${dataDir} does not exist, and the service could not open it if root created it`;
  throw new CliFailure(EXIT.no, "not-written", `${text}: create it as the service's user, then try again`);
}

/** Durably creates an owner-only directory unless it exists. The parent must exist. */
async function makeFolder(path: string): Promise<void> {
  try {
    await files.mkdir(path, { mode: 0o700 });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return;
    throw new CliFailure(EXIT.no, "not-written", `cannot create the directory: ${(error as Error).message}`);
  }
  const { realFileSystem } = await import("../../storage/file/index.ts");
  await realFileSystem().syncDirectory(dirname(path));
}

/** The user of the service has to read what root has written. */
async function giveToOwner(dataDir: string, paths: readonly string[]): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = await files.stat(dataDir);
  for (const path of paths) await files.chown(path, uid, gid);
}
