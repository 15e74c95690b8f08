import nodeFs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { freeBytesOf, isError } from "../../env/index.ts";
import type { DurationHistogram } from "../../metrics/index.ts";
import { codeOf, type FileLocation, type FileSystem, type OpenFile, type OpenMode } from "./file-system.ts";
import {
  type DiskJob,
  type FileStats,
  JOB_BYTES_MAX,
  type JobRunner,
  poolRunner,
  type SystemCall,
} from "./system-calls.ts";

const FILE_MODE = 0o600;
const FOLDER_MODE = 0o700;
/** Syncing more than this can take long, and so can closing a larger file, which frees its blocks if it was deleted. */
const BULK_BYTES = 1024 * 1024;
/**
 * Files are filled in pieces of this size. Linux caches a file in units as large as the writes that created it, and
 * syncing 1 KB within a unit of 1 MiB takes a fifth more CPU time.
 */
const FILL_BYTES = 64 * 1024;
/** On Windows, virus scanners and indexers briefly open new files, which cannot be renamed meanwhile. */
const RENAME_PAUSES_MS = [10, 30, 100, 300, 600];
const NO_DESCRIPTOR = -1;

type RunCall = (...call: SystemCall) => Promise<unknown>;
type Done<T> = (error: NodeJS.ErrnoException | null, value: T) => void;

function call<T>(start: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => (error === null ? resolve(value) : reject(error)));
  });
}

/** Ignores an error with one of these codes, and throws any other. */
function expect(cause: unknown, ...codes: readonly string[]): void {
  if (!codes.includes(codeOf(cause) ?? "")) throw cause;
}

/** Ignores the device on Windows, where libuv 1.49 and 1.50 report different ones for a path and for its open file. */
export function isSameFile(one: FileStats, other: FileStats): boolean {
  return one.ino === other.ino && (one.dev === other.dev || process.platform === "win32");
}

class RealFile implements OpenFile {
  path: string;
  readonly #run: JobRunner;
  readonly #syncs: DurationHistogram | undefined;
  readonly #onClose: () => void;
  #descriptor: number;
  #renaming: Promise<unknown> | undefined;
  #identity: FileStats | undefined;
  #unsyncedBytes = 0;
  #callsInFlight = 0;
  #onIdle: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(
    run: JobRunner,
    syncs: DurationHistogram | undefined,
    { descriptor, path, onClose }: { descriptor: number; path: string; onClose: () => void },
  ) {
    this.#run = run;
    this.#syncs = syncs;
    this.#descriptor = descriptor;
    this.path = path;
    this.#onClose = onClose;
  }

  get isIdle(): boolean {
    return this.#callsInFlight === 0;
  }

  /**
   * Closes, renames and reopens the file, because on WSL's Windows drives a descriptor stops working when its file is
   * renamed.
   */
  async rename(to: string): Promise<void> {
    const descriptor = this.#descriptor;
    this.#descriptor = NO_DESCRIPTOR;
    this.#identity = undefined;
    const calls: SystemCall[] = [
      ["close", descriptor],
      ["rename", this.path, to],
    ];
    this.#renaming = this.#run({ calls }).then(async () => {
      this.path = to;
      this.#descriptor = (await this.#run({ calls: [["open", to, "r+", FILE_MODE]] })) as number;
    });
    await this.#renaming;
  }

  async size(): Promise<number> {
    return (await this.#stat()).size;
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    let length = 0;
    while (length < into.length) {
      const bytes = into.subarray(length, length + JOB_BYTES_MAX);
      const count = await this.#runSystemCall<number>({
        calls: [["read", this.#descriptor, position + length]],
        bytes,
      });
      length += count;
      if (count < bytes.length) break;
    }
    return length;
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    this.#unsyncedBytes += bytes.length;
    for (let at = 0; at < bytes.length; at += JOB_BYTES_MAX) {
      await this.#runSystemCall({
        calls: [["write", this.#descriptor, position + at, FILL_BYTES]],
        bytes: bytes.subarray(at, at + JOB_BYTES_MAX),
        // The rest of a large file stays out of the log's queue, even right after a sync.
        isBulk: Math.max(this.#unsyncedBytes, position) > BULK_BYTES,
      });
    }
  }

  async syncData(): Promise<void> {
    const beginUs = this.#syncs?.begin() ?? 0;
    const isBulk = this.#unsyncedBytes > BULK_BYTES;
    this.#unsyncedBytes = 0;
    await this.#runSystemCall({ calls: [["fdatasync", this.#descriptor]], isBulk });
    this.#syncs?.end(beginUs);
  }

  async writeAndSync(bytes: Uint8Array, position: number, checks = false): Promise<FileLocation | undefined> {
    const descriptor = this.#descriptor;
    let rest = bytes;
    let at = position;
    for (; rest.length > JOB_BYTES_MAX; rest = rest.subarray(JOB_BYTES_MAX), at += JOB_BYTES_MAX) {
      await this.#runSystemCall({
        calls: [["write", descriptor, at, JOB_BYTES_MAX]],
        bytes: rest.subarray(0, JOB_BYTES_MAX),
      });
    }
    const calls: SystemCall[] = [
      ["write", descriptor, at, JOB_BYTES_MAX],
      ["fdatasync", descriptor],
    ];
    if (checks) calls.push(["stat", this.path]);
    const beginUs = this.#syncs?.begin() ?? 0;
    const found = await this.#runSystemCall<FileStats | null>({ calls, bytes: rest });
    this.#syncs?.end(beginUs);
    return checks ? this.#locateFile(found) : undefined;
  }

  async look(): Promise<FileLocation> {
    return this.#locateFile(await this.#runSystemCall<FileStats | null>({ calls: [["stat", this.path]] }));
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** @param found - the file that the path leads to */
  async #locateFile(found: FileStats | null): Promise<FileLocation> {
    this.#identity ??= await this.#stat();
    if (found !== null && isSameFile(found, this.#identity)) return "here";
    return (await this.#stat()).nlink === 0 ? "deleted" : "elsewhere";
  }

  /** Closes the descriptor only after all calls that use it, because the system may reuse its number immediately. */
  async #close(): Promise<void> {
    this.#onClose();
    const size = await this.size().catch(() => 0);
    await this.#renaming?.catch(() => undefined);
    if (this.#descriptor === NO_DESCRIPTOR) return;
    if (this.#callsInFlight > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
    await this.#run({ calls: [["close", this.#descriptor]], isBulk: size > BULK_BYTES });
  }

  #stat(): Promise<FileStats> {
    return this.#runSystemCall<FileStats>({ calls: [["fstat", this.#descriptor]] });
  }

  async #runSystemCall<T>(job: DiskJob): Promise<T> {
    if (this.#closing !== undefined || this.#descriptor === NO_DESCRIPTOR) {
      throw Object.assign(new Error(`EBADF: the file is closed, '${this.path}'`), { code: "EBADF", path: this.path });
    }
    this.#callsInFlight++;
    try {
      return (await this.#run(job)) as T;
    } catch (cause) {
      throw withPath(cause, this.path);
    } finally {
      this.#callsInFlight--;
      if (this.#callsInFlight === 0) this.#onIdle?.();
    }
  }
}

/** Adds the path to an error, because errors of calls on descriptors do not name the file. */
function withPath(cause: unknown, path: string): unknown {
  if (!isError(cause) || "path" in cause) return cause;
  cause.message += ` '${path}'`;
  return Object.assign(cause, { path });
}

/** Runs jobs on Node's thread pool. */
export const onNodePool: JobRunner = (job) => poolRunner(nodeFs)(job);

/**
 * The host's file system.
 *
 * @param syncs - records the duration of each sync of a file. Default: not measured
 */
export function realFileSystem(run: JobRunner = onNodePool, syncs?: DurationHistogram): FileSystem {
  const one: RunCall = (...call) => run({ calls: [call] });
  /** The open files that may be renamed, by their first path. */
  const created = new Map<string, RealFile>();
  return {
    open: async (path, mode) => {
      const descriptor = await openDescriptor(one, path, mode);
      const onClose = (): void => {
        if (created.get(path) === file) created.delete(path);
      };
      const file = new RealFile(run, syncs, { descriptor, path, onClose });
      if (mode === "create") created.set(path, file);
      return file;
    },
    makeDirectory: async (path) => {
      await one("mkdir", path, FOLDER_MODE).catch((cause: unknown) => expect(cause, "EEXIST"));
    },
    list: async (path) => ((await one("readdir", path)) as string[]).sort(),
    rename: async (from, to) => {
      const file = created.get(from);
      created.delete(from);
      if (file?.isIdle && process.platform !== "win32") await file.rename(to);
      else await renameWithRetries(one, from, to);
    },
    remove: async (path) => {
      await one("unlink", path).catch((cause: unknown) => expect(cause, "ENOENT"));
    },
    removeFolder: async (path) => {
      await run({ calls: [["rm", path, { recursive: true, force: true }]], isBulk: true });
    },
    syncDirectory: (path) => syncDirectory(one, path),
    freeBytes: (path) => freeBytes(path, run),
  };
}

async function renameWithRetries(run: RunCall, from: string, to: string): Promise<unknown> {
  for (const pauseMs of process.platform === "win32" ? RENAME_PAUSES_MS : []) {
    try {
      return await run("rename", from, to);
    } catch (cause) {
      expect(cause, "EPERM", "EBUSY", "EACCES");
    }
    await sleep(pauseMs);
  }
  return run("rename", from, to);
}

/** The disk space available to this user in a folder. Undefined if the system does not report it. */
export async function freeBytes(path: string, run = onNodePool): Promise<number | undefined> {
  try {
    return freeBytesOf((await run({ calls: [["statfs", path]] })) as nodeFs.StatsFs);
  } catch {
    return undefined;
  }
}

/** The total file size of each subfolder, by name. Files that disappear meanwhile are not counted. */
export async function folderSizes(path: string): Promise<ReadonlyMap<string, number>> {
  const sizes = new Map<string, number>();
  for (const folder of await namesIn(path)) {
    let bytes = 0;
    for (const name of await namesIn(`${path}/${folder}`)) {
      const found = await call<nodeFs.Stats>((done) => nodeFs.stat(`${path}/${folder}/${name}`, done)).catch(
        () => undefined,
      );
      bytes += found?.size ?? 0;
    }
    sizes.set(folder, bytes);
  }
  return sizes;
}

function namesIn(path: string): Promise<readonly string[]> {
  return call<string[]>((done) => nodeFs.readdir(path, done)).catch(() => []);
}

/**
 * Makes the names in a folder durable. Windows does so automatically, and fails to open or sync a folder (`EPERM`).
 * Some network file systems reject the call too (`EINVAL`, `ENOTSUP`).
 */
async function syncDirectory(run: RunCall, path: string): Promise<void> {
  const descriptor = await run("open", path, "r", FILE_MODE).catch((cause: unknown) =>
    expect(cause, "EPERM", "EISDIR", "EACCES"),
  );
  if (typeof descriptor !== "number") return;
  try {
    await run("fsync", descriptor);
  } catch (cause) {
    expect(cause, "EPERM", "EISDIR", "EINVAL", "ENOTSUP", "EOPNOTSUPP");
  } finally {
    await run("close", descriptor);
  }
}

async function openDescriptor(run: RunCall, path: string, mode: OpenMode): Promise<number> {
  try {
    return (await run("open", path, mode === "read" ? "r" : "r+", FILE_MODE)) as number;
  } catch (cause) {
    if (mode !== "create") throw cause;
    expect(cause, "ENOENT");
    return (await run("open", path, "wx+", FILE_MODE)) as number;
  }
}
