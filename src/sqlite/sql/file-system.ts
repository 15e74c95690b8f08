/**
 * The `sqlite3_vfs` of a sandbox. It needs no locks, because the data directory has one, and a file has one connection.
 */
import type { SyncFile, SyncFiles } from "../../storage/index.ts";
import { PAGE_BYTES } from "./pages.ts";
import type { Native, Sandbox } from "./sandbox.ts";

const CODES = { ok: 0, ioError: 10, notFound: 12, full: 13, shortRead: 522 } as const;
const POWERSAFE_OVERWRITE = 0x1000;
const OPEN_SUBJOURNAL = 0x2000;
/**
 * SQLite keeps this much of an undo file in memory until it first needs more, so only the rest is the same on all
 * members.
 */
const UNDO_BYTES_IN_MEMORY = 64 * 1_024;
const UNIX_EPOCH_JULIAN_MS = 210_866_760_000_000n;
const NAME_BYTES_MAX = 256;
/** A `sqlite3_file` holds only the pointer to its methods, and is aligned to eight bytes. */
const HANDLE_BYTES = 8;

export const TEMPORARY = "temporary-";

/** Not `-wal`, or a tool that opens the file would try to fold the journal into it, and delete it. */
export const journalOf = (name: string): string => `${name}.journal`;

interface OpenFile {
  readonly file: SyncFile;
  readonly name: string;
  /** The size so far, if this is a file of a sort or an intermediate result, which counts against its statement. */
  chargedBytes: number | undefined;
  /**
   * How far the running command has written it, if this is a sub-journal: the old pages that undo a statement or a
   * savepoint.
   */
  undoBytes: number | undefined;
}

export class SqliteFileSystem {
  /**
   * The size of the open files of sorts, intermediate results and temporary tables, and what the running command has
   * written to undo files.
   */
  temporaryBytes = 0;
  /** An undo file takes space until `emptyUndoFiles`, because SQLite keeps it open and never truncates it. */
  hasLargeUndoFile = false;
  /** The open files, by the address of their `sqlite3_file`. */
  readonly #open = new Map<number, OpenFile>();
  readonly #box: Sandbox;
  readonly #files: SyncFiles;

  constructor(box: Sandbox, files: SyncFiles) {
    this.#box = box;
    this.#files = files;
    box.c.sqlite3_vfs_register(this.#makeFileSystem(), 1);
  }

  closeAll(): void {
    for (const handle of [...this.#open.keys()]) {
      try {
        this.#close(handle);
      } catch {
        // The disk is failing. The next start removes a temporary file that is left.
      }
    }
  }

  /** Call it before each command, which writes them from their start again. */
  resetUndoBytes(): void {
    for (const open of this.#open.values()) {
      if (open.undoBytes === undefined) continue;
      this.temporaryBytes -= open.undoBytes;
      open.undoBytes = 0;
    }
  }

  /** No transaction may be open. */
  emptyUndoFiles(): void {
    this.hasLargeUndoFile = false;
    try {
      for (const { file, undoBytes } of this.#open.values()) if (undoBytes !== undefined) file.truncate(0);
    } catch (cause) {
      this.#box.failure ??= cause;
    }
  }

  #close(handle: number): void {
    const open = this.#open.get(handle);
    this.#open.delete(handle);
    this.temporaryBytes -= open?.chargedBytes ?? open?.undoBytes ?? 0;
    open?.file.close();
    if (open?.name.startsWith(TEMPORARY) === true) this.#files.remove(open.name);
  }

  #write(open: OpenFile, bytes: Uint8Array, at: number): number {
    const end = at + bytes.length;
    if (open.chargedBytes !== undefined && end > open.chargedBytes) {
      if (!this.#box.budget.mayGrowTemporary(end - open.chargedBytes)) return CODES.full;
      this.temporaryBytes += end - open.chargedBytes;
      open.chargedBytes = end;
    }
    if (open.undoBytes !== undefined && end - UNDO_BYTES_IN_MEMORY > open.undoBytes) {
      this.temporaryBytes += end - UNDO_BYTES_IN_MEMORY - open.undoBytes;
      open.undoBytes = end - UNDO_BYTES_IN_MEMORY;
      this.hasLargeUndoFile = true;
    }
    open.file.write(bytes, at);
    // A new journal has drawn its salts from the generator that also picks rowids, and members start their journals at
    // different commands.
    if (at === 0 && open.name.endsWith(journalOf(""))) this.#box.c.sqlite3_randomness(0, 0);
    return CODES.ok;
  }

  #nameAt(path: number): string {
    const name = this.#box.text(path);
    return name.endsWith("-wal") ? journalOf(name.slice(0, -"-wal".length)) : name;
  }

  #temporaryName(): string {
    const taken = this.#files.list();
    let number = 0;
    while (taken.includes(TEMPORARY + number)) number++;
    return TEMPORARY + number;
  }

  /** An exception must not unwind SQLite's stack, so SQLite gets a code and the sandbox keeps the cause. */
  #method(signature: string, run: Native): number {
    return this.#box.pointerTo(signature, (a, b, c, d, e) => {
      try {
        return run(a, b, c, d, e) ?? CODES.ok;
      } catch (cause) {
        this.#box.failure ??= cause;
        return CODES.ioError;
      }
    });
  }

  /** @param fields - in the order of the C declaration */
  #struct(fields: Readonly<Record<string, number>>): number {
    const words = Object.values(fields);
    const at = this.#box.c.malloc(4 * words.length);
    for (const [i, word] of words.entries()) this.#box.setWord(at + 4 * i, word);
    return at;
  }

  #makeFileMethods(): number {
    const box = this.#box;
    const fileAt = (handle: number): SyncFile => this.#open.get(handle)?.file as SyncFile;
    const ignore = this.#method("iii", () => CODES.ok);
    return this.#struct({
      iVersion: 1,
      xClose: this.#method("ii", (handle) => this.#close(handle)),
      xRead: this.#method("iiiij", (handle, into, length, at) => {
        box.budget.checkStop();
        const count = fileAt(handle).read(box.bytes.subarray(into, into + length), Number(at));
        if (count === length) return CODES.ok;
        box.bytes.fill(0, into + count, into + length);
        return CODES.shortRead;
      }),
      xWrite: this.#method("iiiij", (handle, from, length, at) =>
        this.#write(this.#open.get(handle) as OpenFile, box.bytes.subarray(from, from + length), Number(at)),
      ),
      xTruncate: this.#method("iij", (handle, size) => fileAt(handle).truncate(Number(size))),
      xSync: this.#method("iii", (handle) => fileAt(handle).sync()),
      xFileSize: this.#method("iii", (handle, out) => {
        box.bytes.writeBigInt64LE(BigInt(fileAt(handle).size()), out);
      }),
      xLock: ignore,
      xUnlock: ignore,
      xCheckReservedLock: this.#method("iii", (_handle, out) => box.setWord(out, 0)),
      xFileControl: this.#method("iiii", () => CODES.notFound),
      xSectorSize: this.#method("ii", () => PAGE_BYTES),
      // Without `SUBPAGE_READ`, SQLite reads only whole pages, which is what checksums need.
      xDeviceCharacteristics: this.#method("ii", () => POWERSAFE_OVERWRITE),
    });
  }

  #makeFileSystem(): number {
    const box = this.#box;
    const files = this.#files;
    const methods = this.#makeFileMethods();
    return this.#struct({
      iVersion: 2,
      szOsFile: HANDLE_BYTES,
      mxPathname: NAME_BYTES_MAX,
      pNext: 0,
      zName: box.put("mosaik"),
      pAppData: 0,
      xOpen: this.#method("iiiiii", (_vfs, path, handle, flags, outFlags) => {
        // SQLite closes a handle that has methods, even if opening it failed.
        box.setWord(handle, 0);
        const name = path === 0 ? this.#temporaryName() : this.#nameAt(path);
        const undoBytes = (flags & OPEN_SUBJOURNAL) === 0 ? undefined : 0;
        const chargedBytes = path === 0 && undoBytes === undefined ? 0 : undefined;
        this.#open.set(handle, { file: files.open(name), name, chargedBytes, undoBytes });
        if (outFlags !== 0) box.setWord(outFlags, flags);
        box.setWord(handle, methods);
      }),
      xDelete: this.#method("iiii", (_vfs, path) => files.remove(this.#nameAt(path))),
      xAccess: this.#method("iiiii", (_vfs, path, _flags, out) => {
        box.setWord(out, Number(files.list().includes(this.#nameAt(path))));
      }),
      xFullPathname: this.#method("iiiii", (_vfs, path, _length, out) => {
        box.bytes.write(`${box.text(path)}\0`, out);
      }),
      xDlOpen: 0,
      xDlError: 0,
      xDlSym: 0,
      xDlClose: 0,
      xRandomness: this.#method("iiii", (_vfs, length, out) => {
        box.bytes.set(box.random(length), out);
        return length;
      }),
      xSleep: this.#method("iii", () => 0),
      xCurrentTime: 0,
      xGetLastError: this.#method("iiii", () => 0),
      xCurrentTimeInt64: this.#method("iii", (_vfs, out) => {
        box.bytes.writeBigInt64LE(BigInt(box.timeMs) + UNIX_EPOCH_JULIAN_MS, out);
      }),
    });
  }
}
