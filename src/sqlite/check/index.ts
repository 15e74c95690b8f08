/** What `mosaik restore` needs of a database. The command loads it only for a SQLite file. */
import { orAborted, realEnv } from "../../env/index.ts";
import { folderFiles, removeFolder } from "../file/folder-files.ts";
import { hasFlag, removeFlag } from "../file/journal-flag.ts";
import { DatabaseFile } from "../member/database-file.ts";

export { findNeededJournal } from "../file/journal-files.ts";

/**
 * Makes a copy of a running or crashed member's file importable, without the writes in its journal.
 *
 * @returns whether it was such a copy
 */
export function acceptMissingWrites(folder: string, name: string): boolean {
  const file = folderFiles(folder).open(name);
  try {
    const isIncomplete = hasFlag(file);
    if (isIncomplete) removeFlag(file);
    return isIncomplete;
  } finally {
    file.close();
  }
}

/**
 * Checks the file as a member would, and keeps nothing. An unchanged backup is only read, and any other file is
 * imported.
 *
 * @param source - the bytes of the file at `path`
 * @param scratch - a folder for the import, which this replaces and deletes. Without one, the import is left out
 * @throws `snapshot-refused`, `storage-full`, the reason of `signal`
 */
export async function tryRestore(
  path: string,
  source: AsyncIterable<Uint8Array>,
  scratch: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (scratch !== undefined) await removeFolder(scratch);
  const file = new DatabaseFile(realEnv(), () => {});
  try {
    // A directory gives the engine a thread, so that a signal can stop it. Only an import creates that directory.
    file.open({ directory: scratch ?? `${path}.check`, groupId: "check" });
    if ((await orAborted(file.isAdoptable(path), signal)) || scratch === undefined) return;
    await orAborted(file.import(source).next(), signal);
  } finally {
    await file.close();
    if (scratch !== undefined) await removeFolder(scratch);
  }
}
