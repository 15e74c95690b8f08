/**
 * Checks that open files are still under their paths, and restores deleted ones.
 *
 * On Unix a deleted file accepts writes, and they are lost when it is closed. A store that acknowledged such a write
 * would lose it. It happens when `/tmp` is cleaned, a folder is renamed, or a volume is mounted over it.
 */
import type { FileLocation, FileSystem, OpenFile } from "./file-system.ts";

const COPY_BYTES = 1024 * 1024;

const PROBLEMS: Readonly<Record<Exclude<FileLocation, "here">, string>> = {
  deleted: "was deleted while it was in use",
  elsewhere: "is no longer at its path: its folder was moved, or something was mounted over it",
};

/** @throws `ENOENT` if the file is not under its path */
export async function checkPath(file: OpenFile): Promise<void> {
  const where = await file.look();
  if (where !== "here") throw misplaced(file, where);
}

/**
 * The same for closed files in a folder.
 *
 * @throws `ENOENT` if one is missing
 */
export async function checkNames(files: FileSystem, folder: string, names: readonly string[]): Promise<void> {
  if (names.length === 0) return;
  const found = new Set(await files.list(folder));
  const missing = names.find((name) => !found.has(name));
  if (missing !== undefined) throw misplaced({ path: `${folder}/${missing}` }, "deleted");
}

/** The error for a folder that has another store, or none. */
export function missingStore(folder: string): Error {
  return Object.assign(new Error(`ENOENT: the store's folder is missing or contains a different store, '${folder}'`), {
    code: "ENOENT",
    path: folder,
  });
}

/** The error for a file that is not under its path. */
export function misplaced({ path }: Pick<OpenFile, "path">, where: Exclude<FileLocation, "here">): Error {
  return Object.assign(new Error(`ENOENT: the file ${PROBLEMS[where]}, '${path}'`), { code: "ENOENT", path });
}

/**
 * Returns the files that were deleted. Their content exists only as long as they are open.
 *
 * @throws `ENOENT` if one was moved: it may come back, so nothing may replace it
 */
export async function findDeleted(open: readonly OpenFile[]): Promise<readonly OpenFile[]> {
  const deleted: OpenFile[] = [];
  for (const file of open) {
    const where = await file.look();
    if (where === "elsewhere") throw misplaced(file, where);
    if (where === "deleted") deleted.push(file);
  }
  return deleted;
}

/**
 * Writes a deleted file again, atomically. Its folder must exist, and the caller must sync it afterwards.
 *
 * @returns the new file, open
 * @throws `ENOENT` if the path leads to a different file
 */
export async function rewrite(files: FileSystem, from: OpenFile): Promise<OpenFile> {
  const slash = from.path.lastIndexOf("/");
  const names = await files.list(from.path.slice(0, slash));
  if (names.includes(from.path.slice(slash + 1))) throw misplaced(from, "elsewhere");
  const part = `${from.path}.part`;
  await files.remove(part);
  const to = await files.open(part, "create");
  try {
    const size = await from.size();
    for (let at = 0; at < size; at += COPY_BYTES) {
      const bytes = new Uint8Array(Math.min(COPY_BYTES, size - at));
      await from.read(bytes, at);
      await to.write(bytes, at);
    }
    await to.syncData();
    await files.rename(part, from.path);
  } catch (cause) {
    await to.close();
    await files.remove(part).catch(() => undefined);
    throw cause;
  }
  to.path = from.path;
  return to;
}
