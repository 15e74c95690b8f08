import nodeFs from "node:fs";
import { isError } from "../../env/index.ts";
import type { Durations } from "../../metrics/index.ts";
import { codeOf, type FileSystem, type OpenFile, type OpenMode, type Whereabouts } from "./file-system.ts";

const FILE_MODE = 0o600;
const FOLDER_MODE = 0o700;

/** The functions of Node that are used here. Tests replace them to imitate other operating systems. */
export type NodeFiles = Pick<
  typeof nodeFs,
  | "close"
  | "fdatasync"
  | "fstat"
  | "fsync"
  | "mkdir"
  | "open"
  | "read"
  | "readdir"
  | "rename"
  | "stat"
  | "unlink"
  | "write"
>;

type Done<T> = (error: NodeJS.ErrnoException | null, value: T) => void;

/** Calls a function of `node:fs`. `node:fs/promises` is avoided, because its file handles cost more and may close late. */
function call<T>(start: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    start((error, value) => (error === null ? resolve(value) : reject(error)));
  });
}

function callVoid(start: (done: (error: NodeJS.ErrnoException | null) => void) => void): Promise<void> {
  return call<void>((done) => start((error) => done(error ?? null, undefined)));
}

/** Ignores an error with one of these codes, and throws any other. */
function expect(cause: unknown, ...codes: readonly string[]): void {
  if (!codes.includes(codeOf(cause) ?? "")) throw cause;
}

class RealFile implements OpenFile {
  path: string;
  readonly #fs: NodeFiles;
  readonly #syncs: Durations | undefined;
  readonly #descriptor: number;
  #identity: string | undefined;
  #callsUnderWay = 0;
  #onIdle: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  constructor(fs: NodeFiles, syncs: Durations | undefined, { descriptor, path }: { descriptor: number; path: string }) {
    this.#fs = fs;
    this.#syncs = syncs;
    this.#descriptor = descriptor;
    this.path = path;
  }

  async size(): Promise<number> {
    return (await this.#stat()).size;
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    let length = 0;
    while (length < into.length) {
      const count = await this.#call<number>((descriptor, done) =>
        this.#fs.read(descriptor, into, length, into.length - length, position + length, done),
      );
      if (count === 0) break;
      length += count;
    }
    return length;
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    for (let at = 0; at < bytes.length; ) {
      at += await this.#call<number>((descriptor, done) =>
        this.#fs.write(descriptor, bytes, at, bytes.length - at, position + at, done),
      );
    }
  }

  async syncData(): Promise<void> {
    const beginUs = this.#syncs?.begin() ?? 0;
    await this.#call<void>((descriptor, done) =>
      this.#fs.fdatasync(descriptor, (error) => done(error ?? null, undefined)),
    );
    this.#syncs?.end(beginUs);
  }

  async look(): Promise<Whereabouts> {
    this.#identity ??= identityOf(await this.#stat());
    try {
      const found = await call<nodeFs.Stats>((done) => this.#fs.stat(this.path, done));
      if (identityOf(found) === this.#identity) return "here";
    } catch (cause) {
      expect(cause, "ENOENT", "ENOTDIR");
    }
    return (await this.#stat()).nlink === 0 ? "deleted" : "elsewhere";
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Closes the descriptor only after all calls that use it, because the system may reuse its number immediately. */
  async #close(): Promise<void> {
    if (this.#callsUnderWay > 0) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
    await callVoid((done) => this.#fs.close(this.#descriptor, done));
  }

  #stat(): Promise<nodeFs.Stats> {
    return this.#call<nodeFs.Stats>((descriptor, done) => this.#fs.fstat(descriptor, done));
  }

  async #call<T>(start: (descriptor: number, done: Done<T>) => void): Promise<T> {
    if (this.#closing !== undefined) {
      throw Object.assign(new Error(`EBADF: the file is closed, '${this.path}'`), { code: "EBADF", path: this.path });
    }
    this.#callsUnderWay++;
    try {
      return await call<T>((done) => start(this.#descriptor, done));
    } catch (cause) {
      throw withPath(cause, this.path);
    } finally {
      this.#callsUnderWay--;
      if (this.#callsUnderWay === 0) this.#onIdle?.();
    }
  }
}

function identityOf({ dev, ino }: nodeFs.Stats): string {
  return `${dev}:${ino}`;
}

/** Adds the path to an error, because errors of calls on descriptors do not name the file. */
function withPath(cause: unknown, path: string): unknown {
  if (!isError(cause) || "path" in cause) return cause;
  cause.message += ` '${path}'`;
  return Object.assign(cause, { path });
}

/**
 * The host's file system, accessed through Node's thread pool.
 *
 * @param syncs - records the duration of each `syncData`. Default: not measured
 */
export function realFileSystem(fs: NodeFiles = nodeFs, syncs?: Durations): FileSystem {
  return {
    open: async (path, mode) => new RealFile(fs, syncs, { descriptor: await openDescriptor(fs, path, mode), path }),
    makeDirectory: async (path) => {
      try {
        await callVoid((done) => fs.mkdir(path, FOLDER_MODE, done));
      } catch (cause) {
        expect(cause, "EEXIST");
      }
    },
    list: async (path) => (await call<string[]>((done) => fs.readdir(path, done))).sort(),
    rename: (from, to) => callVoid((done) => fs.rename(from, to, done)),
    remove: async (path) => {
      try {
        await callVoid((done) => fs.unlink(path, done));
      } catch (cause) {
        expect(cause, "ENOENT");
      }
    },
    syncDirectory: (path) => syncDirectory(fs, path),
  };
}

/** The disk space available to this user in a folder. Undefined if the system does not report it. */
export async function freeBytes(path: string): Promise<number | undefined> {
  try {
    const { bavail, bsize } = await call<nodeFs.StatsFs>((done) => nodeFs.statfs(path, done));
    return bavail * bsize;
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
async function syncDirectory(fs: NodeFiles, path: string): Promise<void> {
  const descriptor = await call<number>((done) => fs.open(path, "r", done)).catch((cause: unknown) => {
    expect(cause, "EPERM", "EISDIR", "EACCES");
    return undefined;
  });
  if (descriptor === undefined) return;
  try {
    await callVoid((done) => fs.fsync(descriptor, done));
  } catch (cause) {
    expect(cause, "EPERM", "EISDIR", "EINVAL", "ENOTSUP");
  } finally {
    await callVoid((done) => fs.close(descriptor, done));
  }
}

async function openDescriptor(fs: NodeFiles, path: string, mode: OpenMode): Promise<number> {
  const flags = mode === "read" ? "r" : "r+";
  try {
    return await call<number>((done) => fs.open(path, flags, done));
  } catch (cause) {
    if (mode !== "create") throw cause;
    expect(cause, "ENOENT");
    return call<number>((done) => fs.open(path, "wx+", FILE_MODE, done));
  }
}
