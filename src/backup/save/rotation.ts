/**
 * Keeps the latest backups in folders that are named after their time. A folder has such a name only while it is
 * complete.
 */
import { existsSync, promises as files } from "node:fs";
import { join } from "node:path";
import { realFileSystem } from "../../storage/file/index.ts";
import { writeWholeFile } from "../atomic-file.ts";
import { isExcepted } from "./excepted-groups.ts";
import { fallenGroups } from "./fallen-groups.ts";
import { hasGroup, MANIFEST_FILE, type Manifest, parseManifest } from "./manifest.ts";
import type { WrittenBackup } from "./write-folder.ts";

const OWN_NAME = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z(\.part|\.deleted)?$/;
/** An incomplete folder that has changed within this time may belong to a backup that is still running. */
const ABANDONED_AFTER_MS = 10 * 60_000;

/** Marks a backup that may have the only copy of some data. */
const MARK_FILE = "keep.txt";

export interface RotatedBackup extends WrittenBackup {
  /** The folders that stay until the operator deletes them, because a group's position fell after them. */
  readonly marked: readonly string[];
  /** The folders that stay beyond `keep`, because each has the last backup of these groups. */
  readonly lastCopies: readonly { readonly folder: string; readonly groups: readonly string[] }[];
}

interface StoredBackup extends Manifest {
  readonly folder: string;
}

/**
 * Adds a backup to `parent`, and only then deletes the same network's backups beyond `keep`. The new one and marked
 * ones count, but always stay. The last backup of a missing group stays too.
 */
export async function rotate(
  parent: string,
  keep: number,
  write: (folder: string) => Promise<WrittenBackup>,
): Promise<RotatedBackup> {
  // They may take the disk space that this backup needs. A failure must not prevent the backup, and the second attempt
  // reports it.
  await removeLeftovers(parent).catch(() => undefined);
  const folder = join(parent, new Date().toISOString().replaceAll(":", "-"));
  const written = await write(`${folder}.part`);
  // Sparing later backups keeps two commands that finish together from deleting each other's.
  const earlier = (await listBackups(parent, written.network)).filter((backup) => backup.folder < folder);
  // After the rename, the next command would compare itself with this backup, so a crash would lose the mark.
  await markBeforeFalls(earlier, written);
  await files.rename(written.folder, folder);
  await realFileSystem().syncDirectory(parent);
  const folders = earlier.map((backup) => backup.folder);
  const marked = folders.filter((path) => existsSync(join(path, MARK_FILE)));
  const unmarked = folders.filter((path) => !marked.includes(path));
  const surplus = unmarked.slice(Math.max(0, keep - 1 - marked.length));
  const lastCopies = findLastCopies(earlier, written).filter((copy) => surplus.includes(copy.folder));
  for (const path of surplus)
    if (!lastCopies.some((copy) => copy.folder === path)) await remove(path).catch(ignoreMissing);
  await removeLeftovers(parent);
  return { ...written, folder, marked, lastCopies };
}

/** Finds the last backup of each group that the new one lacks, unless `--except` names the group. */
function findLastCopies(latestFirst: readonly StoredBackup[], written: WrittenBackup): RotatedBackup["lastCopies"] {
  const seen = new Set(written.groups.map(({ name }) => name));
  return latestFirst.flatMap((backup) => {
    const groups = backup.groups
      .map(({ name }) => name)
      .filter((name) => !seen.has(name) && !isExcepted(written.except, name));
    for (const name of groups) seen.add(name);
    return groups.length > 0 ? [{ folder: backup.folder, groups }] : [];
  });
}

/** Compares each group with the latest backup that has it, because a backup during startup can miss a group. */
async function markBeforeFalls(latestFirst: readonly StoredBackup[], written: WrittenBackup): Promise<void> {
  let { groups } = written;
  for (const backup of latestFirst) {
    const fallen = fallenGroups(backup, { groups });
    if (fallen.length > 0) {
      const text = `The position of ${fallen.join(", ")} fell after this backup, so mosaik keeps it until you delete its folder.\n`;
      await writeWholeFile(join(backup.folder, MARK_FILE), (write) => write(Buffer.from(text)));
    }
    groups = groups.filter(({ name }) => !hasGroup(backup, name));
  }
}

/** Lists the folders that a rotation has created, the latest first. */
async function listFolders(parent: string): Promise<string[]> {
  const names = (await files.readdir(parent).catch(ignoreMissing)) ?? [];
  return names
    .filter((name) => OWN_NAME.test(name))
    .sort()
    .reverse()
    .map((name) => join(parent, name));
}

/** Lists a network's complete backups with a valid manifest, the latest first. */
async function listBackups(parent: string, network: string): Promise<StoredBackup[]> {
  const backups: StoredBackup[] = [];
  for (const folder of await listFolders(parent)) {
    if (!folder.endsWith("Z")) continue;
    const manifest = await files
      .readFile(join(folder, MANIFEST_FILE), "utf8")
      .then(parseManifest)
      .catch(() => undefined);
    if (manifest?.network === network) backups.push({ ...manifest, folder });
  }
  return backups;
}

/** Deletes what killed commands have left. */
async function removeLeftovers(parent: string): Promise<void> {
  for (const folder of await listFolders(parent)) {
    if (folder.endsWith(".deleted")) await files.rm(folder, { recursive: true, force: true });
    else if (folder.endsWith(".part")) await removeIfAbandoned(folder).catch(ignoreMissing);
  }
}

/** Another command may rename or delete a folder at any time. */
function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
}

async function removeIfAbandoned(folder: string): Promise<void> {
  for (const name of [".", ...(await files.readdir(folder))])
    if (Date.now() - (await files.stat(join(folder, name))).mtimeMs < ABANDONED_AFTER_MS) return;
  await remove(folder);
}

/**
 * Renames the folder first, so that a crash leaves no partial backup under its name, and a stalled command cannot
 * complete it.
 */
async function remove(folder: string): Promise<void> {
  const deleted = folder.replace(/(\.part)?$/, ".deleted");
  await files.rename(folder, deleted);
  await files.rm(deleted, { recursive: true, force: true });
}
