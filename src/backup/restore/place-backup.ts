/** Verifies the backup of one group, and puts it where the node finds it. */
import { promises as files } from "node:fs";
import { basename, dirname } from "node:path";
import { declaredBytes } from "../../groups/index.ts";
import {
  type CheckedBackup,
  checkBackup,
  checkKind,
  checkRoomFor,
  type FoundGroup,
  RestoreFolder,
  readPieces,
} from "../../operate/index.ts";
import { realFileSystem } from "../../storage/file/index.ts";
import type { RunningCommand } from "../../terminal/index.ts";
import { CliFailure, EXIT, isPipe, readPipe, shellWord, withProgress } from "../../terminal/index.ts";
import { writeWholeFile } from "../atomic-file.ts";
import { checkNotShared, checkOwner, giveToOwner, inFolders } from "./data-dir.ts";
import { checkFreeSpace, spaceFor } from "./free-space.ts";

export interface GroupRestore {
  readonly group: string;
  readonly file: string;
  /** The name that the backup must have. */
  readonly fromGroup: string;
  readonly acceptsLoss: boolean;
}

/** The node that gets the backup. */
export interface RestoreTarget {
  readonly dataDir: string;
  readonly network: () => string;
  /**
   * Asks the node.
   *
   * @returns undefined if none runs there
   */
  readonly findGroup: () => Promise<FoundGroup | undefined>;
}

export interface PlacedBackup {
  readonly backup: CheckedBackup;
  readonly bytes: number;
  readonly path: string;
  readonly found: FoundGroup | undefined;
}

export async function placeBackup(
  call: RunningCommand,
  { group, file, fromGroup, acceptsLoss }: GroupRestore,
  { dataDir, network, findGroup }: RestoreTarget,
): Promise<PlacedBackup> {
  const { output, signals } = call;
  await checkNotShared(dataDir);
  const real = realFileSystem();
  const read = (doing: string): AsyncGenerator<Uint8Array, void, void> =>
    withProgress(output, doing, isPipe(file) ? readPipe(file, signals.asked) : readPieces(real, file));
  const verify = async (pieces: AsyncIterable<Uint8Array>): Promise<CheckedBackup> => {
    const backup = await checkBackup(pieces, signals.asked);
    checkSource(file === "-" ? "standard input" : file, backup.group, fromGroup);
    return backup;
  };
  const checkRoom = async (backup: CheckedBackup | undefined): Promise<FoundGroup | undefined> => {
    const found = await findGroup();
    if (backup !== undefined) checkKind(group, backup, found);
    await checkRoomFor(group, dataDir, found, network);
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
      const needed = verified && spaceFor((await files.stat(file)).size, verified.isDatabase === true);
      let hasSpace: Promise<void> | undefined;
      const writeIfSpace = async (piece: Uint8Array): Promise<void> => {
        // The size of a pipe is unknown, unless it starts with the header of a database.
        hasSpace ??= checkFreeSpace(dataDir, needed ?? declaredBytes(piece));
        await hasSpace;
        await write(piece);
      };
      const copied = await copyVerified(read("copying"), writeIfSpace, verify);
      if (copied.backup.isDatabase === true) {
        await checkRoom(copied.backup);
        await checkImport(call, part, readPieces(real, part), acceptsLoss);
      }
      // The group may have formed meanwhile.
      return { ...copied, found: await checkRoom(copied.backup) };
    }),
  );
  await giveToOwner(dataDir, [folder.path, path]);
  return { backup, bytes, path, found };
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

/**
 * Only SQLite can tell whether the service will accept the file.
 *
 * @throws `snapshot-refused`, `CliFailure`
 */
async function checkImport(
  { output, signals }: RunningCommand,
  path: string,
  pieces: AsyncGenerator<Uint8Array, void, void>,
  acceptsLoss: boolean,
): Promise<void> {
  const { acceptMissingWrites, tryRestore } = await import("../../sqlite/check/index.ts");
  if (acceptsLoss && acceptMissingWrites(dirname(path), basename(path)))
    output.note("mosaik: the file lacks the writes in its member's journal");
  await tryRestore(path, withProgress(output, "checking", pieces), `${path}.check`, signals.asked);
}

/**
 * @param source - undefined for a backup that does not name its group
 * @throws `CliFailure`
 */
function checkSource(file: string, source: string | undefined, expected: string): void {
  if (source === undefined || source === expected) return;
  const text = `${file} is a backup of group \`${source}\`, not of \`${expected}\``;
  const fix = `use the right file, or pass \`--from-group ${shellWord(source) ?? "NAME"}\` to restore it under a different name`;
  throw new CliFailure(EXIT.no, "wrong-group", `${text}: ${fix}`);
}

/** @throws `CliFailure` */
async function checkJournals(file: string, acceptsLoss: boolean): Promise<void> {
  const { findNeededJournal } = await import("../../sqlite/check/index.ts");
  const journal = findNeededJournal(file);
  if (journal === undefined || (acceptsLoss && journal.isOfMember)) return;
  const fix = journal.isOfMember
    ? "use `mosaik backup`, or pass `--accept-data-loss GROUP` to do without the latest writes"
    : "copy the database with `VACUUM INTO` in `sqlite3`, and restore that copy";
  throw new CliFailure(EXIT.no, "not-readable", `${file} is incomplete without ${journal.path}: ${fix}`);
}
