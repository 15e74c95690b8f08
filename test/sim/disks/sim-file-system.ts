import type { SeededRandom } from "../../../src/env/index.ts";
import type { FileLocation, FileSystem, OpenFile, OpenMode } from "../../../src/storage/file/index.ts";
import type { SyncFile, SyncFiles } from "../../../src/storage/index.ts";
import { type Folder, isFolder, type Losses, SECTOR_BYTES, SimFile, SimFolders } from "./sim-folders.ts";

export interface SimFileSystemOptions {
  readonly random: SeededRandom;
  /** Waits as long as the call takes. Default: a few random turns of the microtask queue. */
  readonly pause?: (step: string) => Promise<void>;
  /** Called with each call, for a trace. */
  readonly onStep?: (step: string) => void;
}

/** The result of all calls of a crashed process. */
const never = (): Promise<never> => new Promise(() => {});

const KILLED = Symbol("killed");

type BlockingCall = <T>(what: string, effect: () => T, onFailure?: () => void) => T;

function failure(code: string, what: string): Error {
  return Object.assign(new Error(`${code}: simulated, ${what}`), { code, path: what.slice(what.lastIndexOf(" ") + 1) });
}

/** Calls that a read-only file system refuses. */
const CHANGES = /^(open (write|create)|write|sync|rename|remove|mkdir) /;
/** Calls that need a file descriptor. */
const OPENINGS = /^(open|list|sync-directory) /;
/** Calls that change the names in a folder. */
const NAMINGS = /^(open create|rename|remove|mkdir|sync-directory) /;

/** The kinds of refusal, each with its error code and the calls it affects. */
const REFUSALS = {
  "read-only": { code: "EROFS", calls: CHANGES },
  "no descriptors": { code: "EMFILE", calls: OPENINGS },
  /** XFS logs changes of names, and the log needs room even for a removal. */
  "no room for names": { code: "ENOSPC", calls: NAMINGS },
  /** btrfs and ZFS never write in place, so every change needs room. */
  "no room for changes": { code: "ENOSPC", calls: CHANGES },
} as const;

/**
 * A file system in memory that guarantees no more than a real one: synced data, and names in synced folders. After a
 * crash each sector of 512 bytes that was written since the last sync is there or not, at random, and so is each new
 * name. After a failed sync the data looks written, and is gone after a crash, as on Linux. Calls are numbered steps. A
 * test can make one of them fail, or crash the process there.
 */
export class SimFileSystem implements FileSystem {
  readonly #random: SeededRandom;
  readonly #pause: (step: string) => Promise<void>;
  readonly #onStep: (step: string) => void;
  readonly #folders: SimFolders;
  /** Counts processes. Calls of an earlier process never end. */
  #life = 0;
  #steps = 0;
  #crashAt: number | undefined;
  #end: "power" | "kill" = "power";
  #failAt: number | undefined;
  #refused: { readonly code: string; readonly calls: RegExp } | undefined;
  #roomBytes = Number.MAX_SAFE_INTEGER;
  #spareBytes = Number.MAX_SAFE_INTEGER;
  #onCrash: () => void = () => {};
  #losses: Losses = { lost: 0, torn: 0 };

  constructor({ random, pause, onStep }: SimFileSystemOptions) {
    this.#random = random;
    this.#folders = new SimFolders(random);
    this.#onStep = onStep ?? (() => {});
    this.#pause =
      pause ??
      (async () => {
        for (let turns = random.below(4); turns > 0; turns--) await undefined;
      });
  }

  /** Calls so far. */
  get steps(): number {
    return this.#steps;
  }
  /** The size of all files. */
  get usedBytes(): number {
    return this.#folders.usedBytes;
  }
  /** Written sectors and changed names that a power loss may take. */
  get unsynced(): number {
    return this.#folders.files().reduce((sum, { file }) => sum + file.unsyncedPieces, this.#folders.unsyncedNames);
  }
  /** True if a power loss now could keep a part of a write to such a file. */
  isTearable(pattern: RegExp): boolean {
    return this.#folders.files().some(({ path, file }) => pattern.test(path) && file.isTearable);
  }
  /** True if a call has failed in this process. */
  get hasFailed(): boolean {
    return this.#failAt !== undefined && this.#steps >= this.#failAt;
  }
  /** Returns the losses of all crashes since the last call. */
  takeLosses(): Losses {
    const losses = this.#losses;
    this.#losses = { lost: 0, torn: 0 };
    return losses;
  }
  /** Creates a folder that is durable at once, before the simulation begins. */
  furnish(path: string): void {
    this.#folders.makeFolder(path);
    this.#folders.syncAll();
  }
  /** Limits the size of all files together. Once they reach it, no names can be created either. */
  setRoom(bytes: number): void {
    this.#roomBytes = bytes;
  }
  /** Limits the further growth of all files. Deleted files make no room, as if another program took it. */
  setSpare(bytes: number): void {
    this.#spareBytes = bytes;
  }
  /** Lets the `steps`-th call from now fail with EIO. */
  failAfter(steps: number): void {
    this.#failAt = this.#steps + steps;
  }
  /** Refuses calls of this kind from now on. Without an argument all calls work again. */
  refuse(why?: keyof typeof REFUSALS): void {
    this.#refused = why && REFUSALS[why];
  }
  /** Deletes a file, or a folder with its content, as another program would. Files that are open stay usable. */
  delete(path: string): void {
    this.#folders.set(path, undefined);
  }
  /** Renames a file or a folder, as another program would. */
  move(from: string, to: string): void {
    this.#folders.rename(from, to);
  }
  /**
   * Loses the power or kills the process at the `steps`-th call from now, before or after the call has its effect.
   * Resolves then.
   */
  crashAfter(steps: number, end: "power" | "kill" = "power"): Promise<void> {
    this.#crashAt = this.#steps + steps;
    this.#end = end;
    return new Promise((resolve) => {
      this.#onCrash = resolve;
    });
  }
  /**
   * Loses the power: each sector that was not synced is there or not.
   *
   * @param options.isTearing - every write that can be torn is torn
   */
  crash({ isTearing = false }: { readonly isTearing?: boolean } = {}): void {
    const { lost, torn } = this.#folders.crash(isTearing);
    this.#losses.lost += lost;
    this.#losses.torn += torn;
    this.kill();
  }
  /** Kills the process. Its writes stay, without being synced. */
  kill(): void {
    this.#life++;
    this.#crashAt = undefined;
    this.#failAt = undefined;
    this.#onCrash();
  }
  /** Flips one bit of a file, on the disk and in memory. */
  flip(path: string, bit: number): void {
    this.#folders.file(path)?.flip(bit);
  }
  /** Copies what would survive a crash now. */
  copy(): Folder {
    return this.#folders.copy();
  }
  /** Replaces the whole content by a copy. */
  putBack(copy: Folder): void {
    this.#folders.putBack(copy);
  }
  /** Deletes a file durably. */
  lose(path: string): void {
    this.#folders.set(path, undefined);
    this.#folders.syncAll();
  }
  /** Writes a file durably, as another program would. */
  place(path: string, bytes: Uint8Array): void {
    const file = new SimFile(this.#random);
    file.write(Buffer.from(bytes), 0);
    file.sync();
    this.#folders.set(path, file);
    this.#folders.syncAll();
  }
  /** Returns the present content of a file. */
  bytes(path: string): Buffer | undefined {
    return this.#folders.file(path)?.bytes;
  }
  /** All paths, of files and folders. */
  paths(): readonly string[] {
    return this.#folders.paths();
  }

  /** The file system for the present process. Once that is killed, its calls neither begin nor end. */
  ofProcess(): FileSystem {
    const life = this.#life;
    const alive = <T>(call: () => Promise<T>): Promise<T> => (life === this.#life ? call() : never());
    return {
      open: (path, mode) => alive(() => this.open(path, mode)),
      makeDirectory: (path) => alive(() => this.makeDirectory(path)),
      list: (path) => alive(() => this.list(path)),
      rename: (from, to) => alive(() => this.rename(from, to)),
      remove: (path) => alive(() => this.remove(path)),
      removeFolder: (path) => alive(() => this.removeFolder(path)),
      syncDirectory: (path) => alive(() => this.syncDirectory(path)),
      freeBytes: () => alive(() => this.freeBytes()),
    };
  }

  /** Counts the processes that were killed. */
  get life(): number {
    return this.#life;
  }

  /** A folder with blocking calls, for the present process. Once that is killed, its calls throw and have no effect. */
  blockingFolder(path: string, onSync: () => void): SyncFiles {
    const life = this.#life;
    const io: BlockingCall = (what, effect, onFailure) => {
      if (what.startsWith("sync")) onSync();
      const result = life === this.#life ? this.#step(what, effect, onFailure) : KILLED;
      if (result === KILLED) throw failure("EIO", `the process is dead at ${what}`);
      return result;
    };
    for (const folder of [path.slice(0, path.lastIndexOf("/")), path]) this.#folders.makeDurableFolder(folder);
    const exists = (name: string): boolean => this.#folders.find(`${path}/${name}`) !== undefined;
    return {
      open: (name) => {
        const file = `${path}/${name}`;
        const what = `open ${exists(name) ? "write" : "create"} ${file}`;
        return io(what, () => this.#blockingHandle(file, this.#file(file, "create"), io));
      },
      list: () => io(`list ${path}`, () => [...this.#folder(path).now.keys()].sort()),
      remove: (name) => {
        if (exists(name)) io(`remove ${path}/${name}`, () => this.#folders.set(`${path}/${name}`, undefined));
      },
      rename: (from, to) =>
        io(`rename ${path}/${from} ${path}/${to}`, () => {
          if (!exists(from)) throw failure("ENOENT", from);
          this.#folders.rename(`${path}/${from}`, `${path}/${to}`);
        }),
      sync: () => io(`sync-directory ${path}`, () => this.#folders.sync(this.#folder(path))),
    };
  }

  #blockingHandle(path: string, file: SimFile, io: BlockingCall): SyncFile {
    return {
      read: (into, at) => io(`read ${path}`, () => file.read(into, at)),
      write: (bytes, at) => {
        const copy = Buffer.from(bytes);
        io(
          `write ${at}+${bytes.length} ${path}`,
          () => this.#write(path, file, copy, at),
          () => file.write(copy.subarray(0, this.#partOf(copy.length, at)), at),
        );
      },
      truncate: (size) => io(`write size ${size} ${path}`, () => file.truncate(size)),
      sync: () =>
        io(
          `sync ${path}`,
          () => file.sync(),
          () => file.forgetUnsynced(),
        ),
      size: () => io(`size ${path}`, () => file.bytes.length),
      close() {},
    };
  }

  open(path: string, mode: OpenMode): Promise<OpenFile> {
    return this.#io(`open ${mode} ${path}`, () => this.#handle(path, this.#file(path, mode)));
  }

  #file(path: string, mode: OpenMode): SimFile {
    let file = this.#folders.find(path);
    if (file === undefined) {
      if (mode !== "create") throw failure("ENOENT", path);
      this.#checkParent(path);
      this.#checkRoom(path);
      file = new SimFile(this.#random);
      this.#folders.set(path, file);
    }
    if (isFolder(file)) throw failure("EISDIR", path);
    return file;
  }

  makeDirectory(path: string): Promise<void> {
    if (this.#folders.find(path) !== undefined) return this.#io(`find ${path}`, () => {});
    return this.#io(`mkdir ${path}`, () => {
      this.#checkParent(path);
      this.#checkRoom(path);
      this.#folders.makeFolder(path);
    });
  }

  list(path: string): Promise<readonly string[]> {
    return this.#io(`list ${path}`, () => [...this.#folder(path).now.keys()].sort());
  }

  rename(from: string, to: string): Promise<void> {
    return this.#io(`rename ${from} ${to}`, () => {
      if (this.#folders.find(from) === undefined) throw failure("ENOENT", from);
      this.#checkParent(to);
      this.#folders.rename(from, to);
    });
  }

  remove(path: string): Promise<void> {
    if (this.#folders.find(path) === undefined) return this.#io(`find ${path}`, () => {});
    return this.#io(`remove ${path}`, () => {
      if (this.#folders.find(path) !== undefined) this.#folders.set(path, undefined);
    });
  }

  async removeFolder(path: string): Promise<void> {
    const node = this.#folders.find(path);
    if (node !== undefined && isFolder(node))
      for (const name of [...node.now.keys()].sort()) await this.removeFolder(`${path}/${name}`);
    await this.remove(path);
  }

  syncDirectory(path: string): Promise<void> {
    return this.#io(`sync-directory ${path}`, () => this.#folders.sync(this.#folder(path)));
  }

  /** This is not a step, because it can neither fail nor change anything. */
  async freeBytes(): Promise<number> {
    return this.#room;
  }

  #checkParent(path: string): void {
    this.#folder(path.slice(0, path.lastIndexOf("/")));
  }

  #folder(path: string): Folder {
    const folder = this.#folders.find(path);
    if (folder === undefined) throw failure("ENOENT", path);
    if (!isFolder(folder)) throw failure("ENOTDIR", path);
    return folder;
  }

  #handle(path: string, file: SimFile): OpenFile {
    const life = this.#life;
    let isClosed = false;
    const io = <T>(what: string, effect: () => T, onFailure?: () => void): Promise<T> => {
      if (life !== this.#life) return never();
      if (isClosed) return Promise.reject(failure("EBADF", `${what} ${handle.path}`));
      return this.#io(`${what} ${handle.path}`, effect, onFailure);
    };
    const handle: OpenFile = {
      path,
      size: () => io("size", () => file.bytes.length),
      read: (into, position) => io("read", () => file.read(into, position)),
      write: (bytes, position) => {
        const copy = Buffer.from(bytes);
        return io(
          `write ${position}+${bytes.length}`,
          () => this.#write(handle.path, file, copy, position),
          () => file.write(copy.subarray(0, this.#partOf(copy.length, position)), position),
        );
      },
      syncData: () =>
        io(
          "sync",
          () => file.sync(),
          () => file.forgetUnsynced(),
        ),
      writeAndSync: async (bytes, position, looks) => {
        await handle.write(bytes, position);
        await handle.syncData();
        return looks ? handle.look() : undefined;
      },
      look: () => io("look", () => this.#location(handle.path, file)),
      close: async () => {
        if (isClosed || life !== this.#life) return;
        isClosed = true;
      },
    };
    return handle;
  }

  #location(path: string, file: SimFile): FileLocation {
    if (this.#folders.find(path) === file) return "here";
    return this.#folders.files().some((other) => other.file === file) ? "elsewhere" : "deleted";
  }

  /** The length of a failed write's part that is in the file. It ends with a sector, since the kernel copies whole pages. */
  #partOf(length: number, position: number): number {
    const end = position + this.#random.below(length + 1);
    return Math.max(0, end - (end % SECTOR_BYTES) - position);
  }

  get #room(): number {
    const { MAX_SAFE_INTEGER: endless } = Number;
    const room = this.#roomBytes === endless ? endless : Math.max(0, this.#roomBytes - this.usedBytes);
    return Math.min(room, this.#spareBytes);
  }

  #checkRoom(path: string): void {
    if (this.#room === 0) throw failure("ENOSPC", path);
  }

  #write(path: string, file: SimFile, bytes: Buffer, position: number): void {
    const growth = Math.max(0, position + bytes.length - file.bytes.length);
    if (growth === 0) return file.write(bytes, position);
    const room = this.#room;
    if (this.#spareBytes < Number.MAX_SAFE_INTEGER) this.#spareBytes -= Math.min(growth, room);
    if (growth <= room) return file.write(bytes, position);
    // As on a real disk, a part of the write may be there.
    file.write(bytes.subarray(0, Math.max(0, bytes.length - growth + room)), position);
    throw failure("ENOSPC", path);
  }

  /** @param onFailure - the effect of a call that fails */
  async #io<T>(what: string, effect: () => T, onFailure?: () => void): Promise<T> {
    const life = this.#life;
    await this.#pause(what);
    const result = life === this.#life ? this.#step(what, effect, onFailure) : KILLED;
    return result === KILLED ? never() : result;
  }

  #step<T>(what: string, effect: () => T, onFailure: () => void = () => {}): T | typeof KILLED {
    this.#steps++;
    if (this.#steps === this.#crashAt) {
      const isDone = this.#random.chance(1, 2);
      this.#onStep(`${this.#steps} ${what}: ${this.#end} ${isDone ? "after" : "before"}`);
      try {
        if (isDone) effect();
      } catch {
        // The process dies before it sees the error.
      }
      if (this.#end === "power") this.crash();
      else this.kill();
      return KILLED;
    }
    if (this.#steps === this.#failAt) {
      this.#onStep(`${this.#steps} ${what} EIO`);
      onFailure();
      throw failure("EIO", what);
    }
    if (this.#refused?.calls.test(what) === true) {
      const { code } = this.#refused;
      this.#onStep(`${this.#steps} ${what} ${code}`);
      if (what.startsWith("sync ")) onFailure();
      throw failure(code, what);
    }
    this.#onStep(`${this.#steps} ${what}`);
    return effect();
  }
}
