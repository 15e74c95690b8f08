import { LIMITS } from "../env/index.ts";
import { isSqliteFile, type PendingRestore, type PendingRestores } from "../groups/index.ts";
import { hash } from "../identity/index.ts";
import type { FileSystem, OpenFile } from "../storage/index.ts";

export const RESTORE_FOLDER = "restore";
/** An export ends with its hash, which identifies it. */
const END_BYTES = 32;
const READ_BYTES = 256 * 1_024;
/** File systems allow 255 bytes, and endings are added. */
const NAME_LENGTH_MAX = 200;
const PLAIN = /^[a-z0-9_-]$/;
const MISSING = new Set<unknown>(["ENOENT", "ENOTDIR"]);

/** When a file was last written. Only that tells two SQLite files of the same size apart, short of reading them. */
type ModifiedMs = (path: string) => Promise<number>;

/**
 * The backups that `mosaik restore` puts into a data directory, one per group. A backup is restored when its group next
 * forms.
 */
export class RestoreFolder implements PendingRestores {
  readonly path: string;
  readonly #files: FileSystem;
  readonly #modifiedMs: ModifiedMs | undefined;

  constructor(files: FileSystem, dataDir: string, modifiedMs?: ModifiedMs) {
    this.#modifiedMs = modifiedMs;
    this.#files = files;
    this.path = `${dataDir}/${RESTORE_FOLDER}`;
  }

  /** The path of the backup for this group. */
  pathOf(group: string): string {
    return `${this.path}/${fileNameOf(group)}`;
  }

  async listExcept(groups: readonly string[]): ReturnType<PendingRestores["listExcept"]> {
    const excluded = new Set(groups.map(fileNameOf));
    // Most nodes have no such folder. If it is unreadable, each group reports that when it starts.
    const names = await this.#files.list(this.path).catch(() => []);
    return names
      .filter((name) => isPendingBackup(name) && !excluded.has(name))
      .map((name) => ({ group: groupNameOf(name), path: `${this.path}/${name}` }));
  }

  async find(group: string): Promise<PendingRestore | undefined> {
    const path = this.pathOf(group);
    const files = this.#files;
    let version: string;
    try {
      version = await versionOf(files, path, this.#modifiedMs);
    } catch (cause) {
      if (MISSING.has((cause as { readonly code?: unknown }).code)) return undefined;
      // A file exists, so the group must not form without it. Reading it will report the error.
      version = "";
    }
    return {
      path,
      version,
      read: () => readPieces(files, path),
      remove: async () => {
        await files.remove(path);
        await files.syncDirectory(this.path);
      },
      setAside: async () => {
        const aside = `${path}.refused`;
        await files.rename(path, aside);
        await files.syncDirectory(this.path);
        return aside;
      },
    };
  }
}

/** False for a file in that folder that was rejected, or that `mosaik restore` is still writing or checking. */
export function isPendingBackup(name: string): boolean {
  return !/\.(refused|part|check)$/.test(name);
}

/**
 * Reads a file piece by piece.
 *
 * @throws errors of the file system; RangeError for more bytes than a state can have
 */
export async function* readPieces(files: FileSystem, path: string): AsyncGenerator<Uint8Array, void, void> {
  const file = await files.open(path, "read");
  try {
    const size = await file.size();
    const sizeMax = LIMITS.snapshotChunksMax * LIMITS.snapshotChunkBytes;
    if (size > sizeMax) throw new RangeError(`it is ${size} bytes, but the limit is ${sizeMax}`);
    for (let at = 0; at < size; at += READ_BYTES) yield await readAt(file, at, READ_BYTES);
  } finally {
    await file.close();
  }
}

async function readAt(file: OpenFile, at: number, length: number): Promise<Buffer> {
  const bytes = Buffer.alloc(length);
  return bytes.subarray(0, await file.read(bytes, at));
}

async function versionOf(files: FileSystem, path: string, modifiedMs: ModifiedMs | undefined): Promise<string> {
  const file = await files.open(path, "read");
  try {
    const size = await file.size();
    const end = await readAt(file, Math.max(0, size - END_BYTES), END_BYTES);
    const time = isSqliteFile(await readAt(file, 0, END_BYTES)) ? ` ${await modifiedMs?.(path)}` : "";
    return `${size} ${end.toString("hex")}${time}`;
  } finally {
    await file.close();
  }
}

/**
 * Encodes a group name as a file name. Only lower-case letters, digits, `-` and `_` are kept, because some file systems
 * are case-insensitive. All other bytes become `%` and two digits. A name that gets too long is replaced by its hash.
 *
 * @internal
 */
export function fileNameOf(group: string): string {
  const characters = [...Buffer.from(group)].map((byte) => {
    const character = String.fromCharCode(byte);
    return PLAIN.test(character) ? character : `%${byte.toString(16).padStart(2, "0")}`;
  });
  const name = characters.join("");
  // No other name has this character after its `%`.
  return name.length <= NAME_LENGTH_MAX ? name : `%-${hash(group)}`;
}

/** Reverses `fileNameOf`, except for a hash. */
function groupNameOf(fileName: string): string {
  try {
    return decodeURIComponent(fileName);
  } catch {
    return fileName;
  }
}
