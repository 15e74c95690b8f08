/** Inspects the stores of a data directory without changing them, even while a node is using it. */
import type { UniqueId } from "../../identity/index.ts";
import { isStoredName } from "./file-names.ts";
import { codeOf, type FileSystem } from "./file-system.ts";
import { CorruptStoreError, recover } from "./recovery.ts";
import { GROUPS, STAGED } from "./store-folder.ts";

/**
 * The ids of groups that have a folder.
 *
 * @throws errors of the file system
 */
export async function groupsIn(files: FileSystem, directory: string): Promise<readonly UniqueId[]> {
  const groups = new Set<string>();
  for (const kind of [GROUPS, STAGED]) for (const name of await listOf(files, `${directory}/${kind}`)) groups.add(name);
  return [...groups] as UniqueId[];
}

/**
 * True if a group has state in this directory. A damaged store counts, because it may hold the only copy.
 *
 * @throws errors of the file system
 */
export async function hasBegun(files: FileSystem, directory: string, group: UniqueId): Promise<boolean> {
  for (const kind of [GROUPS, STAGED]) {
    const folder = `${directory}/${kind}/${group}`;
    if ((await listOf(files, folder)).length === 0) continue;
    try {
      if ((await recover(files, folder))?.metadata.incarnation !== undefined) return true;
    } catch (cause) {
      if (!(cause instanceof CorruptStoreError)) throw cause;
      return true;
    }
  }
  return false;
}

/**
 * Like `hasBegun`, but reads at most one segment. A store with more counts, because a group has probably used it.
 *
 * @throws errors of the file system
 */
export async function hasState(files: FileSystem, directory: string, group: UniqueId): Promise<boolean> {
  const names = await listOf(files, `${directory}/${GROUPS}/${group}`);
  return names.filter(isStoredName).length > 1 || hasBegun(files, directory, group);
}

/** Lists a folder that may be missing. */
export async function listOf(files: FileSystem, folder: string): Promise<readonly string[]> {
  try {
    return await files.list(folder);
  } catch (cause) {
    if (codeOf(cause) === "ENOENT") return [];
    throw cause;
  }
}
