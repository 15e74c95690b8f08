import type { Env, SeededRandom } from "../../../src/env/index.ts";
import { ID_BYTES, type UniqueId } from "../../../src/identity/index.ts";
import type { FileSystem, SegmentSizes } from "../../../src/storage/file/index.ts";
import { fileStorageFactory } from "../../../src/storage/file/index.ts";
import type { StorageFactory, StoredGroups } from "../../../src/storage/index.ts";
import {
  type CrashEffect,
  type NodeDisk,
  type SimulatedFiles,
  StuckSyncs,
  SyncDebt,
  type SyncDelay,
  USUAL_READ_DELAY,
  USUAL_SYNC_DELAY,
} from "../../../src/storage/index.ts";
import { SimFileSystem } from "./sim-file-system.ts";
import type { Folder } from "./sim-folders.ts";

const DIRECTORY = "/data";
/** Small sizes, so that a run uses many segments. */
const SIZES: SegmentSizes = { bytesMin: 16 * 1024, bytesMax: 64 * 1024, reserveBytes: 4 * 1024 };
const SYNCS = /^sync/;
const STORE_FOLDER = /^\/data\/groups\/(\w+)$/;
const STORED = /\/groups\/.*\/(log|snapshot)-/;

/** A simulated disk with the product's own stores on simulated files. */
export class FileDisk implements NodeDisk {
  readonly identitySeed: Uint8Array;
  readonly files: SimFileSystem;
  readonly #random: SeededRandom;
  readonly #sizes: SegmentSizes;
  #env: Env | undefined;
  #delay = USUAL_SYNC_DELAY;
  readonly #syncs = new StuckSyncs();
  #isTearing = false;
  #decays = 0;

  /** @param onStep - called with each call, for the trace */
  constructor(random: SeededRandom, onStep: (step: string) => void = () => {}, sizes = SIZES) {
    this.#sizes = sizes;
    this.identitySeed = random.fork("identity").bytes(ID_BYTES);
    this.#random = random.fork("disk");
    this.files = new SimFileSystem({ random: random.fork("files"), onStep, pause: (step) => this.#pause(step) });
    this.files.furnish(DIRECTORY);
  }

  get steps(): number {
    return this.files.steps;
  }
  get changesUnderWay(): number {
    return this.files.unsynced;
  }
  get hasFailed(): boolean {
    return this.files.hasFailed;
  }

  get decays(): number {
    return this.#decays;
  }

  storage(env: Env): StorageFactory {
    const factory = fileStorageFactory(env, this.filesOf(env), DIRECTORY, { sizes: this.#sizes });
    // A node lists its stores while it starts, which takes no time and never fails in the simulator.
    const list = async () => this.files.paths().flatMap((path) => (STORE_FOLDER.exec(path)?.[1] as UniqueId) ?? []);
    return {
      ...factory,
      stored: { ...(factory.stored as StoredGroups), list },
      simulatedFiles: (groupId) => this.#databaseFiles(env, groupId),
    };
  }

  #databaseFiles(env: Env, groupId: string): SimulatedFiles {
    const { life } = this.files;
    const debt = new SyncDebt(env, (done) => void this.#pause("sync").then(done));
    return {
      ...this.files.blockingFolder(`${DIRECTORY}/databases/${groupId}`, () => debt.add()),
      whenIdle: (run) =>
        debt.whenPaid(() => {
          if (life === this.files.life) run();
        }),
    };
  }

  /** The files, for one process of the node. */
  filesOf(env: Env): FileSystem {
    this.#env = env;
    return this.files.ofProcess();
  }

  setSyncDelay(delay: SyncDelay = USUAL_SYNC_DELAY): void {
    this.#delay = delay;
  }

  stick(): void {
    this.#syncs.stick();
  }
  unstick(): number {
    return this.#syncs.unstick();
  }

  /** As `NodeDisk.setRoom`. Without an argument all other refusals end too. */
  setRoom(bytes?: number): void {
    this.files.setSpare(bytes ?? Number.MAX_SAFE_INTEGER);
    if (bytes === undefined) this.files.refuse();
  }

  /** As `NodeDisk.failAfter`. Only one call fails, so a store that continues as if nothing had happened is found out. */
  failAfter(steps: number): void {
    this.files.failAfter(steps + 1);
  }

  /** Loses the power, or sometimes only kills the process. Then its writes are there, but the next power loss may take them. */
  crash(): void {
    const isTearing = this.#isTearing;
    this.#isTearing = false;
    if (!isTearing && this.#random.chance(1, 4)) this.files.kill();
    else this.files.crash({ isTearing });
  }

  /** True if a write is under way that is longer than a sector. */
  get isTearable(): boolean {
    return this.files.isTearable(STORED);
  }

  /** Makes the next crash a power loss that keeps only a part of such writes. */
  tearAtCrash(): void {
    this.#isTearing = true;
  }

  /** Loses the power or kills the process at the `steps`-th call from now, and resolves then. */
  crashAfter(steps: number): Promise<void> {
    return this.files.crashAfter(steps, this.#random.chance(1, 4) ? "kill" : "power");
  }

  /** Copies what is durable, for `putBack`. The node may be running. */
  copy(): Folder {
    return this.files.copy();
  }
  /** Restores a copy while the node is down. */
  putBack(copy: Folder): void {
    this.files.putBack(copy);
  }

  takeEffects(): CrashEffect {
    return this.files.takeLosses();
  }

  /**
   * Flips one random bit, in a byte that is not zero.
   *
   * @param where - the paths to choose from. Default: the files of stores
   * @returns its place, or undefined if the files have no content yet
   */
  decay(where = STORED): string | undefined {
    const paths = this.files.paths().filter((path) => where.test(path));
    const path = paths.length === 0 ? undefined : this.#random.pick(paths);
    const bytes = path === undefined ? undefined : this.files.bytes(path);
    if (path === undefined || bytes === undefined) return undefined;
    const used = [...bytes.keys()].filter((at) => bytes[at] !== 0);
    if (used.length === 0) return undefined;
    const bit = this.#random.pick(used) * 8 + this.#random.below(8);
    this.files.flip(path, bit);
    if (STORED.test(path)) this.#decays++;
    return `bit ${bit} of ${path}`;
  }

  /** Delays a call by the node's own timers, so that calls of a crashed process never end. */
  #pause(step: string): Promise<void> {
    const { fromUs, toUs } = SYNCS.test(step) ? this.#delay : USUAL_READ_DELAY;
    const delayMs = this.#random.between(fromUs, toUs) / 1000;
    const env = this.#env;
    return new Promise((resolve) => {
      const start = (): void => void env?.after(delayMs, resolve);
      if (SYNCS.test(step)) this.#syncs.run(start);
      else start();
    });
  }
}
