import type { Env, SeededRandom } from "../../env/index.ts";
import type { SimulatedFiles, SyncFile } from "../sync-files.ts";

/** The chance in percent that a change which was not synced survives a crash. Each crash picks one. */
const SURVIVAL_PERCENTS = [0, 50, 90, 100];

/** Makes the blocking syncs of one process take virtual time. It implements `SimulatedFiles.whenIdle`. */
export class SyncDebt {
  readonly #env: Env;
  readonly #waitForSync: (done: () => void) => void;
  readonly #waiting: (() => void)[] = [];
  #syncs = 0;

  /** @param waitForSync - calls back after as long as one sync takes */
  constructor(env: Env, waitForSync: (done: () => void) => void) {
    this.#env = env;
    this.#waitForSync = waitForSync;
  }

  add(): void {
    this.#syncs++;
  }

  whenPaid(run: () => void): void {
    if (this.#waiting.push(run) === 1) this.#env.after(0, () => this.#pay());
  }

  #pay(): void {
    while (this.#waiting.length > 0) {
      if (this.#syncs > 0) {
        this.#syncs--;
        this.#waitForSync(() => this.#pay());
        return;
      }
      // The callback stays in the queue while it runs, so that its own calls of `whenPaid` start no second loop.
      this.#waiting[0]?.();
      this.#waiting.shift();
    }
  }
}

/** What a `SimFolder` needs of its disk. */
export interface FolderDisk {
  /** @throws if the disk is full */
  grow(bytes: number): void;
  /** @throws if the disk has failed */
  sync(): void;
  waitForSync(done: () => void): void;
}

class Content {
  #buffer = new Uint8Array(0);
  size = 0;

  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.size);
  }

  write(bytes: Uint8Array, at: number): void {
    this.resize(Math.max(this.size, at + bytes.length));
    this.#buffer.set(bytes, at);
  }

  resize(size: number): void {
    if (size > this.#buffer.length) {
      const larger = new Uint8Array(2 * size);
      larger.set(this.bytes);
      this.#buffer = larger;
    }
    this.#buffer.fill(0, size, this.size);
    this.size = size;
  }
}

interface StoredFile {
  readonly live: Content;
  readonly durable: Content;
  readonly unsynced: ((content: Content) => void)[];
}

/**
 * A folder on a `SimDisk`. In a crash, each write since its file's last sync is kept or lost as a whole. Names are
 * durable immediately.
 */
export class SimFolder {
  readonly #files = new Map<string, StoredFile>();

  /** @returns how many changes are lost */
  crash(random: SeededRandom): number {
    const percent = random.pick(SURVIVAL_PERCENTS);
    let lost = 0;
    for (const { live, durable, unsynced } of this.#files.values()) {
      for (const change of unsynced.splice(0)) {
        if (random.chance(percent, 100)) change(durable);
        else lost++;
      }
      live.resize(0);
      live.write(durable.bytes, 0);
    }
    return lost;
  }

  /** Returns a folder with the durable content of this one. */
  clone(): SimFolder {
    const clone = new SimFolder();
    for (const [name, { durable }] of this.#files) {
      const file = clone.#fileOf(name);
      for (const content of [file.live, file.durable]) content.write(durable.bytes, 0);
    }
    return clone;
  }

  ofProcess(env: Env, disk: FolderDisk): SimulatedFiles {
    const debt = new SyncDebt(env, disk.waitForSync);
    const sync = (): void => {
      debt.add();
      disk.sync();
    };
    return {
      open: (name) => handleOf(this.#fileOf(name), { ...disk, sync }),
      list: () => [...this.#files.keys()].sort(),
      remove: (name) => void this.#files.delete(name),
      rename: (from, to) => {
        const file = this.#files.get(from);
        if (file === undefined) throw Object.assign(new Error(`ENOENT: there is no file ${from}`), { code: "ENOENT" });
        this.#files.delete(from);
        this.#files.set(to, file);
      },
      sync,
      whenIdle: (run) => debt.whenPaid(run),
    };
  }

  #fileOf(name: string): StoredFile {
    const file = this.#files.get(name) ?? { live: new Content(), durable: new Content(), unsynced: [] };
    this.#files.set(name, file);
    return file;
  }
}

function handleOf({ live, durable, unsynced }: StoredFile, disk: FolderDisk): SyncFile {
  const make = (change: (content: Content) => void): void => {
    change(live);
    unsynced.push(change);
  };
  return {
    read(into, at) {
      const part = live.bytes.subarray(at, at + into.length);
      into.set(part);
      return part.length;
    },
    write(bytes, at) {
      disk.grow(Math.max(0, at + bytes.length - live.size));
      const copy = new Uint8Array(bytes);
      make((content) => content.write(copy, at));
    },
    truncate: (size) => make((content) => content.resize(size)),
    sync() {
      disk.sync();
      for (const change of unsynced.splice(0)) change(durable);
    },
    size: () => live.size,
    close() {},
  };
}
