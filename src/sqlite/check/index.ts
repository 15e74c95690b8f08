/** What `mosaik restore` needs of a database. The command loads it only for a SQLite file. */
import { orAborted, realEnv } from "../../env/index.ts";
import { folderFiles, removeFolder } from "../file/folder-files.ts";
import { hasFlag, removeFlag } from "../file/journal-flag.ts";
import { DatabaseFile } from "../member/database-file.ts";

/** Makes a copy of a running or crashed member's file importable, without the writes in its journal. @returns whether it was such a copy */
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
 * Imports the file as a member would, and keeps nothing.
 *
 * @param scratch - a folder that this replaces and deletes
 * @throws `snapshot-refused`, `storage-full`, the reason of `signal`
 */
export async function tryImport(
  source: AsyncIterable<Uint8Array>,
  scratch: string,
  signal: AbortSignal,
): Promise<void> {
  await removeFolder(scratch);
  const file = new DatabaseFile(realEnv(), () => {});
  try {
    file.open({ directory: scratch, groupId: "check" });
    await orAborted(file.import(source).next(), signal);
  } finally {
    await file.close();
    await removeFolder(scratch);
  }
}
