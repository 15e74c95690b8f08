/** Moves groups out of a stopped node's data directory, and leaves the node's identity. */
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { idOfName, UniqueId } from "../../identity/index.ts";
import { UNFINISHED } from "../../operate/index.ts";
import { realFileSystem } from "../../storage/file/index.ts";
import { EXIT } from "../cli-command.ts";
import { CliFailure } from "../cli-failure.ts";
import { giveToOwner, listPending, namesIn, whileLocked, whileUnfinished } from "./data-dir.ts";

/**
 * The folders with an entry for each group. The order makes a crash harmless: a node would use a successor that has no store, but sets such a
 * database aside, and forms no empty group while `lost` has its mark.
 */
const FOLDERS = ["successors", "groups", "databases", "lost"];

export interface GroupFolders {
  /** Empty if the group has already been discarded. */
  readonly folders: readonly string[];
  /** Where they are moved to. */
  readonly aside: string;
}

/** Finds the folders of a group. Changes nothing. @throws `CliFailure` if the directory has never held the group */
export function findGroupFolders(dataDir: string, network: string, group: string): GroupFolders {
  const id = idOfName(UniqueId.from(network), group);
  const found = foldersOf(dataDir, id);
  if (found.folders.length > 0 || existsSync(asideOf(dataDir, id, 1))) return found;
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
  findGroupFolders(dataDir, network, group);
  return whileLocked(dataDir, async () => {
    const found = findGroupFolders(dataDir, network, group);
    if (found.folders.length > 0) await moveAside(dataDir, found);
    return found;
  });
}

/** Finds the folders of all groups. Changes nothing. @throws `CliFailure` unless `discardAll` may run there */
export function findAllFolders(dataDir: string): readonly string[] {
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
  if (isNewVolume || names.includes("identity"))
    return listGroupIds(dataDir).flatMap((id) => foldersOf(dataDir, id).folders);
  const fix = "check the path. With `workers`, pass each worker's subfolder";
  throw new CliFailure(EXIT.no, "no-group", `${dataDir} is not the data directory of a node: ${fix}`);
}

/** Moves all groups to `aside/`. May be repeated after a failure. @returns their new paths @throws like `discardGroup` */
export async function discardAll(dataDir: string): Promise<readonly string[]> {
  // Locking writes to the directory, so a wrong path must fail first, and a new volume must stay empty.
  findAllFolders(dataDir);
  if (!existsSync(join(dataDir, "identity"))) return [];
  return whileLocked(dataDir, () => whileUnfinished(dataDir, "discard", () => moveAllAside(dataDir)));
}

export function listGroupIds(dataDir: string): readonly string[] {
  return [...new Set(FOLDERS.flatMap((kind) => namesIn(join(dataDir, kind))))];
}

/** Moves all groups of a locked directory. @returns their new paths */
export async function moveAllAside(dataDir: string): Promise<readonly string[]> {
  const groups = listGroupIds(dataDir).map((id) => foldersOf(dataDir, id));
  for (const group of groups) await moveAside(dataDir, group);
  return groups.map(({ aside }) => aside);
}

function foldersOf(dataDir: string, id: string): GroupFolders {
  const folders = FOLDERS.map((kind) => join(dataDir, kind, id)).filter((folder) => existsSync(folder));
  let number = 1;
  while (existsSync(asideOf(dataDir, id, number))) number++;
  return { folders, aside: asideOf(dataDir, id, number) };
}

function asideOf(dataDir: string, id: string, number: number): string {
  return join(dataDir, "aside", `${id}-${number}`);
}

async function moveAside(dataDir: string, { folders, aside }: GroupFolders): Promise<void> {
  const real = realFileSystem();
  for (const folder of [dirname(aside), aside]) {
    await real.makeDirectory(folder);
    // The service's user moves stores there too.
    await giveToOwner(dataDir, [folder]);
    await real.syncDirectory(dirname(folder));
  }
  for (const folder of folders) {
    await real.rename(folder, join(aside, basename(dirname(folder))));
    await real.syncDirectory(aside);
    await real.syncDirectory(dirname(folder));
  }
}
