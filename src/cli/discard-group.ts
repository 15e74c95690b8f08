/** Moves one group out of a stopped node's data directory, and leaves the other groups and the node's identity. */
import { existsSync, promises as files } from "node:fs";
import { basename, dirname, join } from "node:path";
import { MosaikError, realEnv } from "../env/index.ts";
import { idOfName, UniqueId } from "../identity/index.ts";
import { lockDirectory, realFileSystem } from "../storage/file/index.ts";
import { EXIT } from "./cli-command.ts";
import { CliFailure } from "./cli-failure.ts";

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
  const folders = FOLDERS.map((kind) => join(dataDir, kind, id)).filter((folder) => existsSync(folder));
  const asideOf = (number: number): string => join(dataDir, "aside", `${id}-${number}`);
  let number = 1;
  while (existsSync(asideOf(number))) number++;
  if (folders.length > 0 || number > 1) return { folders, aside: asideOf(number) };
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
  const lock = await lockDirectory(realEnv(), dataDir).catch((cause: unknown) => {
    if (!MosaikError.is(cause, "data-dir-locked")) throw cause;
    throw new CliFailure(EXIT.no, cause.code, `a node is running in ${dataDir}, so nothing was changed: stop it first`);
  });
  try {
    const found = findGroupFolders(dataDir, network, group);
    if (found.folders.length > 0) await moveAside(dataDir, found);
    return found;
  } finally {
    await lock.release();
  }
}

async function moveAside(dataDir: string, { folders, aside }: GroupFolders): Promise<void> {
  const real = realFileSystem();
  const { uid, gid } = await files.stat(dataDir);
  for (const folder of [dirname(aside), aside]) {
    await real.makeDirectory(folder);
    // The service's user moves stores there too.
    if (process.geteuid?.() === 0) await files.chown(folder, uid, gid);
    await real.syncDirectory(dirname(folder));
  }
  for (const folder of folders) {
    await real.rename(folder, join(aside, basename(dirname(folder))));
    await real.syncDirectory(aside);
    await real.syncDirectory(dirname(folder));
  }
}
