/** Moves groups out of a stopped node's data directory, and leaves the node's identity. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { idOfName, UniqueId } from "../../identity/index.ts";
import { UNFINISHED } from "../../operate/index.ts";
import {
  findGroupFolders,
  GROUP_FOLDERS,
  type GroupFolders,
  moveAside,
  realFileSystem,
} from "../../storage/file/index.ts";
import { CliFailure, EXIT } from "../../terminal/index.ts";
import { giveToOwner, listPending, namesIn, whileLocked, whileUnfinished } from "./data-dir.ts";

/**
 * Finds the folders of a group. Changes nothing.
 *
 * @throws `CliFailure` if the directory has never held the group
 */
export async function findFolders(dataDir: string, network: string, group: string): Promise<GroupFolders> {
  const found = await foldersOf(dataDir, idOfName(UniqueId.from(network), group));
  if (found.folders.length > 0 || found.hasCopyAside) return found;
  const fix = "check both names and the directory. With `workers`, pass each worker's subfolder";
  throw new CliFailure(EXIT.no, "no-group", `${dataDir} has no group \`${group}\` of network \`${network}\`: ${fix}`);
}

/**
 * Moves the folders of a group to `aside/`. May be repeated after a failure.
 *
 * @throws `CliFailure` if a node runs there, or the directory has never held the group; errors of the file system
 */
export async function discardGroup(dataDir: string, network: string, group: string): Promise<GroupFolders> {
  // Locking writes to the directory, so a wrong path must fail first.
  await findFolders(dataDir, network, group);
  return whileLocked(dataDir, async () => {
    const found = await findFolders(dataDir, network, group);
    await moveAsideAsOwner(dataDir, found);
    return found;
  });
}

/**
 * Finds the folders of all groups. Changes nothing.
 *
 * @throws `CliFailure` unless `discardAll` may run there
 */
export async function findAllFolders(dataDir: string): Promise<readonly string[]> {
  checkDiscardable(dataDir);
  const groups = await Promise.all(listGroupIds(dataDir).map((id) => foldersOf(dataDir, id)));
  return groups.flatMap(({ folders }) => folders);
}

/** @throws `CliFailure` */
function checkDiscardable(dataDir: string): void {
  const names = namesIn(dataDir);
  const restoring = names.includes(UNFINISHED.restore) ? [join(dataDir, UNFINISHED.restore)] : [];
  const pending = [...listPending(dataDir), ...restoring];
  // Dropping the chosen backup would make the groups start empty, and an outdated one could be restored in its place.
  if (pending.length > 0) {
    const fix = `skip this node if it is the one that restores, and otherwise delete ${pending.join(", ")}`;
    throw new CliFailure(
      EXIT.no,
      "restore-pending",
      `${dataDir} has a backup to restore, so nothing was changed: ${fix}`,
    );
  }
  const isNewVolume = existsSync(dataDir) && names.every((name) => name === "lost+found");
  if (isNewVolume || names.includes("identity")) return;
  const fix = "check the path. With `workers`, pass each worker's subfolder";
  throw new CliFailure(EXIT.no, "no-group", `${dataDir} is not the data directory of a node: ${fix}`);
}

/**
 * Moves all groups to `aside/`. May be repeated after a failure.
 *
 * @returns their new paths
 * @throws like `discardGroup`
 */
export async function discardAll(dataDir: string): Promise<readonly string[]> {
  // Locking writes to the directory, so a wrong path must fail first, and a new volume must stay empty.
  checkDiscardable(dataDir);
  if (!existsSync(join(dataDir, "identity"))) return [];
  return whileLocked(dataDir, () => whileUnfinished(dataDir, "discard", () => moveAllAside(dataDir)));
}

export function listGroupIds(dataDir: string): readonly string[] {
  return [...new Set(GROUP_FOLDERS.flatMap((kind) => namesIn(join(dataDir, kind))))];
}

/**
 * Moves all groups of a locked directory.
 *
 * @returns their new paths
 */
export async function moveAllAside(dataDir: string): Promise<readonly string[]> {
  const groups = await Promise.all(listGroupIds(dataDir).map((id) => foldersOf(dataDir, id)));
  for (const group of groups) await moveAsideAsOwner(dataDir, group);
  return groups.map(({ aside }) => aside);
}

function foldersOf(dataDir: string, id: string): Promise<GroupFolders> {
  return findGroupFolders(realFileSystem(), dataDir, id);
}

/** The service's user moves stores to `aside/` too, so it must own the new folders. */
function moveAsideAsOwner(dataDir: string, found: GroupFolders): Promise<void> {
  return moveAside(realFileSystem(), found, (folder) => giveToOwner(dataDir, [folder]));
}
