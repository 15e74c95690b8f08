/** Takes a group whose store is closed out of a data directory. */
import { codeOf, type FileSystem } from "./file-system.ts";
import { listOf } from "./list-stored-groups.ts";
import { ASIDE, GROUPS, LOST, STAGED } from "./store-folder.ts";

/**
 * The folders with an entry for each group. The order makes a crash harmless: a node would use a successor that has no
 * store, but sets such a database aside, and forms no empty group while `lost` has its mark.
 */
export const GROUP_FOLDERS = [STAGED, GROUPS, "databases", LOST];

export interface GroupFolders {
  /** Empty if the group has already been discarded. */
  readonly folders: readonly string[];
  /** Where they are moved to. */
  readonly aside: string;
  /** The directory has a discarded or quarantined store of the group. */
  readonly hasCopyAside: boolean;
}

/**
 * Changes nothing.
 *
 * @throws errors of the file system
 */
export async function findGroupFolders(files: FileSystem, directory: string, group: string): Promise<GroupFolders> {
  const folders: string[] = [];
  for (const kind of GROUP_FOLDERS)
    if (await exists(files, `${directory}/${kind}/${group}`)) folders.push(`${directory}/${kind}/${group}`);
  let number = 1;
  while (await exists(files, `${directory}/${ASIDE}/${group}-${number}`)) number++;
  return { folders, aside: `${directory}/${ASIDE}/${group}-${number}`, hasCopyAside: number > 1 };
}

/**
 * Moves the folders of a group to `aside/`. After a failure, find them and call it again.
 *
 * @param onFolder - called with each folder that the move needs, once it exists
 * @throws errors of the file system
 */
export async function moveAside(
  files: FileSystem,
  { folders, aside }: GroupFolders,
  onFolder?: (path: string) => Promise<void>,
): Promise<void> {
  if (folders.length === 0) return;
  for (const folder of [parentOf(aside), aside]) {
    await files.makeDirectory(folder);
    await onFolder?.(folder);
    await files.syncDirectory(parentOf(folder));
  }
  for (const folder of folders) {
    await files.rename(folder, `${aside}/${parentOf(folder).split("/").at(-1)}`);
    await files.syncDirectory(aside);
    await files.syncDirectory(parentOf(folder));
  }
}

/**
 * Moves a group aside, and with `erase` deletes all its copies there. It moves first, because a store that a crash left
 * half deleted could open under its old id.
 *
 * @returns whether there was anything to move or delete
 * @throws errors of the file system
 */
export async function discardGroup(
  files: FileSystem,
  directory: string,
  group: string,
  erase: boolean,
): Promise<boolean> {
  const found = await findGroupFolders(files, directory, group);
  await moveAside(files, found);
  if (!erase) return found.folders.length > 0;
  const aside = `${directory}/${ASIDE}`;
  const copies = (await listOf(files, aside)).filter((name) => name.startsWith(`${group}-`));
  for (const name of copies) await files.removeFolder(`${aside}/${name}`);
  if (copies.length > 0) await files.syncDirectory(aside);
  return copies.length > 0;
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}

async function exists(files: FileSystem, path: string): Promise<boolean> {
  try {
    await files.list(path);
  } catch (cause) {
    if (codeOf(cause) === "ENOENT") return false;
    if (codeOf(cause) !== "ENOTDIR") throw cause;
  }
  return true;
}
