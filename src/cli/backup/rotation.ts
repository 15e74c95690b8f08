/** Keeps the latest backups in folders that are named after their time. A folder has such a name only while it is complete. */
import { promises as files } from "node:fs";
import { join } from "node:path";
import { realFileSystem } from "../../storage/file/index.ts";
import { MANIFEST_FILE, parseManifest } from "./manifest.ts";
import type { WrittenBackup } from "./write-folder.ts";

const OWN_NAME = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}Z(\.part|\.deleted)?$/;
/** An incomplete folder that has changed within this time may belong to a backup that is still running. */
const ABANDONED_AFTER_MS = 10 * 60_000;

/** Adds a backup to `parent`. Only then it deletes the same network's backups beyond `keep`, and what killed commands have left. */
export async function rotate(
  parent: string,
  keep: number,
  write: (folder: string) => Promise<WrittenBackup>,
): Promise<WrittenBackup> {
  const own = new Date().toISOString().replaceAll(":", "-");
  const folder = join(parent, own);
  const written = await write(`${folder}.part`);
  await files.rename(written.folder, folder);
  await realFileSystem().syncDirectory(parent);
  const others = (await files.readdir(parent)).filter((name) => OWN_NAME.test(name) && name !== own);
  let kept = 1;
  for (const name of others.sort().reverse()) {
    const path = join(parent, name);
    try {
      if (name.endsWith(".deleted")) await files.rm(path, { recursive: true, force: true });
      else if (name.endsWith(".part")) await removeIfAbandoned(path);
      // Sparing later backups keeps two commands that finish together from deleting each other's.
      else if (name < own && (await networkOf(path)) === written.network && ++kept > keep) await remove(path);
    } catch (error) {
      // Another command has renamed or deleted it.
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  return { ...written, folder };
}

/** Returns undefined unless the folder has a valid manifest. */
async function networkOf(folder: string): Promise<string | undefined> {
  try {
    return parseManifest(await files.readFile(join(folder, MANIFEST_FILE), "utf8")).network;
  } catch {
    return undefined;
  }
}

async function removeIfAbandoned(folder: string): Promise<void> {
  for (const name of [".", ...(await files.readdir(folder))])
    if (Date.now() - (await files.stat(join(folder, name))).mtimeMs < ABANDONED_AFTER_MS) return;
  await remove(folder);
}

/** Renames the folder first, so that a crash leaves no partial backup under its name, and a stalled command cannot complete it. */
async function remove(folder: string): Promise<void> {
  const deleted = folder.replace(/(\.part)?$/, ".deleted");
  await files.rename(folder, deleted);
  await files.rm(deleted, { recursive: true, force: true });
}
