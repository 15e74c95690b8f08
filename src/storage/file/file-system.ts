import { constants } from "node:os";

/**
 * `read` and `write` open an existing file. `create` opens a file for writing, creates it if it is missing, and does
 * not empty it.
 */
export type OpenMode = "read" | "write" | "create";

/**
 * Where an open file is.
 *
 * `here`: its path leads to it. `deleted`: it has no name, so written data is lost once it is closed. `elsewhere`: it
 * has a name, but its path leads nowhere or to another file, because a folder was renamed or a volume mounted over it.
 */
export type FileLocation = "here" | "deleted" | "elsewhere";

/** An open file. Positions count bytes from its start. */
export interface OpenFile {
  /** For errors and for `look`. Callers that rename the file update it. */
  path: string;
  /** The current size in bytes. */
  size(): Promise<number>;
  /** Fills `into` from `position` on. Returns fewer bytes only at the end of the file. */
  read(into: Uint8Array, position: number): Promise<number>;
  /** Writes all of `bytes`. If it rejects, any part of them may be in the file. `bytes` must not change meanwhile. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  /**
   * Makes written data survive a power loss. After a failure the data may be lost, and a second call that succeeds
   * proves nothing.
   */
  syncData(): Promise<void>;
  /**
   * `write` and `syncData` in one step, for the log.
   *
   * @param checks - whether the step includes `look`, whose result it then returns
   */
  writeAndSync(bytes: Uint8Array, position: number, checks?: boolean): Promise<FileLocation | undefined>;
  look(): Promise<FileLocation>;
  /** Waits for calls in flight. Idempotent. */
  close(): Promise<void>;
}

/**
 * The file operations that stores use. Errors have Node's codes (`ENOENT`, `ENOSPC`, `EIO`, ...) and name the file. A
 * created, renamed or removed name survives a power loss only after `syncDirectory` of its folder.
 */
export interface FileSystem {
  /** Opens a file. A new one is readable and writable by its owner only (0600). */
  open(path: string, mode: OpenMode): Promise<OpenFile>;
  /** Creates a folder for its owner only (0700), unless it exists. Its parent must exist. */
  makeDirectory(path: string): Promise<void>;
  /** Returns the names in a folder, sorted. */
  list(path: string): Promise<readonly string[]>;
  /**
   * Renames a file or folder. Replaces a file with the new name atomically. If it fails for an open file, that file
   * must be closed.
   */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file, if it exists. */
  remove(path: string): Promise<void>;
  /** Removes a folder with its content, if it exists. Not atomic. */
  removeFolder(path: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
  /** The disk space available to this user in a folder. Undefined if the system does not report it. Never rejects. */
  freeBytes(path: string): Promise<number | undefined>;
}

/**
 * Returns `cause.code`, as Node's file functions set it. Also names the errors that libuv does not, such as `EDQUOT`
 * and `ESTALE`.
 */
export function codeOf(cause: unknown): string | undefined {
  if (typeof cause !== "object" || cause === null || !("code" in cause)) return undefined;
  if (typeof cause.code !== "string") return undefined;
  if (!/^unknown/i.test(cause.code) || !("errno" in cause)) return cause.code;
  return Object.entries(constants.errno).find(([, number]) => -number === cause.errno)?.[0] ?? "EUNKNOWN";
}

/** True if the disk, or this user's quota, is used up. */
export function isNoRoom(cause: unknown): boolean {
  const code = codeOf(cause);
  return code === "ENOSPC" || code === "EDQUOT";
}

/**
 * True if the operating system rejected a call (`EROFS`, `EMFILE`, `EIO`, ...), which may be temporary. Bugs and
 * corruption have no such code.
 */
export function isSystemError(cause: unknown): boolean {
  return /^E[A-Z0-9]+$/.test(codeOf(cause) ?? "");
}

/**
 * Reads a whole file. Undefined if it is missing.
 *
 * @throws RangeError if it has more than `bytesMax` bytes
 */
export async function readWhole(files: FileSystem, path: string, bytesMax: number): Promise<Buffer | undefined> {
  let file: OpenFile;
  try {
    file = await files.open(path, "read");
  } catch (cause) {
    if (codeOf(cause) === "ENOENT") return undefined;
    throw cause;
  }
  try {
    return await readAll(file, bytesMax);
  } finally {
    await file.close();
  }
}

/** @throws RangeError if the file has more than `bytesMax` bytes */
async function readAll(file: OpenFile, bytesMax: number): Promise<Buffer> {
  const size = await file.size();
  if (size > bytesMax) throw new RangeError(`${file.path} has ${size} bytes, more than the limit of ${bytesMax}`);
  const bytes = Buffer.alloc(size);
  const length = await file.read(bytes, 0);
  return bytes.subarray(0, length);
}

/** Replaces a file atomically: writes it under another name, syncs it, and renames it. */
export async function writeWhole(
  files: FileSystem,
  place: { readonly folder: string; readonly name: string },
  bytes: Uint8Array,
): Promise<void> {
  const part = `${place.folder}/${place.name}.part`;
  await files.remove(part);
  const file = await files.open(part, "create");
  try {
    await file.write(bytes, 0);
    await file.syncData();
  } catch (cause) {
    await file.close();
    await files.remove(part).catch(() => undefined);
    throw cause;
  }
  await file.close();
  await files.rename(part, `${place.folder}/${place.name}`);
  await files.syncDirectory(place.folder);
}
