import { assert, type Env, mosaikError, type SeededRandom } from "../../env/index.ts";
import { ID_BYTES, type UniqueId } from "../../identity/index.ts";
import type { Entry, Index } from "../../raft/index.ts";
import { ChunkedBytes, type HeldSnapshot } from "../chunked-bytes.ts";
import { InMemoryStorageBase } from "../in-memory-base.ts";
import { drawOpeningId, drawStoreId } from "../memory.ts";
import { memorySnapshotReader } from "../memory-snapshot.ts";
import { StoreState } from "../store-state.ts";
import type { SimulatedFiles } from "../sync-files.ts";
import type {
  SavedStateStore,
  SnapshotPlace,
  SnapshotWriter,
  StorageFactory,
  StorageWrite,
  Successor,
} from "../types.ts";
import {
  type CrashEffect,
  type NodeDisk,
  StuckSyncs,
  type SyncDelay,
  USUAL_READ_DELAY,
  USUAL_SYNC_DELAY,
} from "./node-disk.ts";
import { SimFolder } from "./sim-files.ts";

/** The simulated size of a term, a vote or an opening. */
const RECORD_BYTES = 64;
const RESERVE_BYTES = 64 * RECORD_BYTES;

/** A change that waits for a sync. */
interface PendingChange {
  readonly apply: (durable: StoreState) => void;
  readonly resolve: () => void;
  readonly reject: (cause: unknown) => void;
}

interface DiskCopy {
  readonly images: readonly (readonly [UniqueId, StoreState])[];
  readonly folders: readonly (readonly [string, SimFolder])[];
}

/**
 * A simulated disk that keeps whole stores instead of files. After a crash all synced changes are there. Of the changes
 * in flight, a random prefix may be there too, each as a whole.
 */
export class SimDisk implements NodeDisk {
  readonly name: string;
  /** The secret of the node's identity. A node that loses its disk becomes a different peer. */
  readonly identitySeed: Uint8Array;
  readonly decays = 0;
  /** @internal */
  readonly syncs = new StuckSyncs();
  /** @internal The saved state of each durable store. A copy of the disk lacks it. */
  readonly savedStates: WeakMap<StoreState, HeldSnapshot> = new WeakMap();
  readonly #random: SeededRandom;
  readonly #onStep: (step: string) => void;
  /** The durable content of each group's store. */
  readonly #images = new Map<UniqueId, StoreState>();
  /** The folder of each group that has a state file. */
  readonly #folders = new Map<string, SimFolder>();
  readonly #open = new Set<SimStorage>();
  #steps = 0;
  #delay = USUAL_SYNC_DELAY;
  #failAtStep: number | undefined;
  #lostChanges = 0;
  #roomBytes = Number.MAX_SAFE_INTEGER;
  #reserveBytes = RESERVE_BYTES;

  /** @param onStep - called with each sync, for the trace */
  constructor(name: string, random: SeededRandom, onStep: (step: string) => void = () => {}) {
    this.name = name;
    this.#random = random;
    this.#onStep = onStep;
    this.identitySeed = random.fork("identity").bytes(ID_BYTES);
  }

  /** Syncs so far. */
  get steps(): number {
    return this.#steps;
  }
  /** Changes that were called and are not durable yet. */
  get changesUnderWay(): number {
    let sum = 0;
    for (const store of this.#open) sum += store.changesUnderWay;
    return sum;
  }
  setSyncDelay(delay: SyncDelay = USUAL_SYNC_DELAY): void {
    assert(delay.fromUs >= 0 && delay.fromUs <= delay.toUs, "a sync delay must satisfy 0 <= fromUs <= toUs");
    this.#delay = delay;
  }

  stick(): void {
    this.syncs.stick();
  }
  unstick(): number {
    return this.syncs.unstick();
  }

  setRoom(bytes = Number.MAX_SAFE_INTEGER): void {
    this.#roomBytes = bytes;
    this.#reserveBytes = RESERVE_BYTES;
  }

  storage(env: Env): StorageFactory {
    return simStorageFactory(this, env);
  }

  /** As `NodeDisk.failAfter`; all later syncs of this process fail too. */
  failAfter(steps: number): void {
    this.#failAtStep = this.#steps + steps + 1;
  }

  /** True if a sync has failed since the node's last start. */
  get hasFailed(): boolean {
    return this.#failAtStep !== undefined && this.#steps >= this.#failAtStep;
  }

  /** Simulates a power loss. Stores that were open are unusable, and must be opened again. */
  crash(): void {
    for (const store of this.#open) this.#lostChanges += store.lose(this.#random);
    for (const folder of this.#folders.values()) this.#lostChanges += folder.crash(this.#random);
    this.#open.clear();
    this.#failAtStep = undefined;
  }

  /** Copies what is durable, as a volume snapshot does. The node may be running. */
  copy(): DiskCopy {
    return {
      images: [...this.#images].map(([group, image]) => [group, image.clone()]),
      folders: [...this.#folders].map(([group, folder]) => [group, folder.clone()]),
    };
  }

  /** Replaces the whole content with a copy while the node is down. */
  putBack({ images, folders }: DiskCopy): void {
    this.#images.clear();
    this.#folders.clear();
    for (const [group, image] of images) this.#images.set(group, image.clone());
    for (const [group, folder] of folders) this.#folders.set(group, folder.clone());
  }

  takeEffects(): CrashEffect {
    const lost = this.#lostChanges;
    this.#lostChanges = 0;
    return { lost, torn: 0 };
  }

  /** @internal */
  filesOf(groupId: string, env: Env): SimulatedFiles {
    const folder = this.#folders.get(groupId) ?? new SimFolder();
    this.#folders.set(groupId, folder);
    return folder.ofProcess(env, {
      grow: (bytes) => this.takeRoom(bytes),
      sync: () => {
        if (!this.step("sync file")) throw ioError(this);
      },
      waitForSync: (done) => this.syncs.run(() => env.after(this.drawDelayUs() / 1000, done)),
    });
  }
  /** @internal */
  drawDelayUs(): number {
    return this.#random.between(this.#delay.fromUs, this.#delay.toUs);
  }
  /** @internal */
  drawReadDelayUs(): number {
    return this.#random.between(USUAL_READ_DELAY.fromUs, USUAL_READ_DELAY.toUs);
  }
  /** @internal Counts a sync, and returns whether it succeeds. */
  step(what: string): boolean {
    this.#steps++;
    const isGood = this.#failAtStep === undefined || this.#steps < this.#failAtStep;
    this.#onStep(`${this.#steps} ${what} ${isGood ? "ok" : "EIO"}`);
    return isGood;
  }
  /**
   * @internal
   * @throws `storage-full`
   */
  takeRoom(bytes: number): void {
    if (bytes > this.#roomBytes) throw this.#diskFullError();
    this.#roomBytes -= bytes;
  }
  /**
   * @internal Allocates space for a change without entries, from a reserve if the disk is full.
   * @throws `storage-full`
   */
  takeReserve(): void {
    if (this.#roomBytes >= RECORD_BYTES) return this.takeRoom(RECORD_BYTES);
    if (this.#reserveBytes < RECORD_BYTES) throw this.#diskFullError();
    this.#reserveBytes -= RECORD_BYTES;
  }
  #diskFullError(): Error {
    const details = { path: `sim:${this.name}` };
    return mosaikError("storage-full", "ENOSPC: the disk is full", { outcome: "not-applied", details });
  }
  /** @internal */
  image(group: UniqueId): StoreState | undefined {
    return this.#images.get(group);
  }
  /** @internal */
  setImage(group: UniqueId, image: StoreState | undefined): void {
    if (image === undefined) this.#images.delete(group);
    else this.#images.set(group, image);
  }
  /** @internal */
  get groups(): readonly UniqueId[] {
    return [...this.#images.keys()].sort();
  }
  /**
   * @internal
   * @returns whether the group had a store
   */
  discard(group: UniqueId): boolean {
    this.#folders.delete(group);
    return this.#images.delete(group);
  }
  /** @internal */
  attach(storage: SimStorage): void {
    this.#open.add(storage);
  }
  /** @internal */
  detach(storage: SimStorage): void {
    this.#open.delete(storage);
  }
}

/** Opens the stores for one process of a node on its disk. */
export function simStorageFactory(disk: SimDisk, env: Env): StorageFactory {
  const sync = async (what: string): Promise<void> => {
    await new Promise<void>((resolve) => env.after(disk.drawDelayUs() / 1000, resolve));
    if (!disk.step(what)) throw ioError(disk);
  };
  return {
    isDurable: true,
    simulatedFiles: (groupId) => disk.filesOf(groupId, env),
    stored: {
      list: async () => disk.groups,
      hasState: async (group) => disk.image(group)?.incarnation !== undefined,
      discard: async (group) => {
        await sync("discard");
        return disk.discard(group);
      },
    },
    open: async (group) => {
      await sync("open");
      disk.takeReserve();
      let image = disk.image(group);
      if (image === undefined) {
        image = new StoreState(drawStoreId(env));
        disk.setImage(group, image);
      }
      image.recordOpening(drawOpeningId(env));
      return new SimStorage(disk, env, group, image);
    },
  };
}

function ioError(disk: SimDisk): Error {
  return mosaikError("storage-failed", "EIO: the disk failed", { details: { path: `sim:${disk.name}` } });
}

/** A store on a `SimDisk`. One sync runs at a time; changes that arrive meanwhile share the next one. */
class SimStorage extends InMemoryStorageBase {
  readonly savedState: SavedStateStore = {
    write: async (place, chunks) => {
      const data = new ChunkedBytes();
      for await (const chunk of chunks) {
        this.#disk.takeRoom(chunk.length);
        data.push(chunk);
      }
      await this.change((state) => void this.#disk.savedStates.set(state, { ...place, data }));
    },
    open: async () => {
      const saved = this.#disk.savedStates.get(this.#durable);
      return saved && memorySnapshotReader(saved);
    },
    remove: () => this.change((state) => void this.#disk.savedStates.delete(state)),
  };
  readonly #disk: SimDisk;
  readonly #env: Env;
  readonly #group: UniqueId;
  readonly #durable: StoreState;
  #pending: PendingChange[] = [];
  #syncing: PendingChange[] = [];
  #whenIdle: (() => void)[] = [];
  #failure: Error | undefined;
  #isAside = false;

  constructor(disk: SimDisk, env: Env, group: UniqueId, durable: StoreState) {
    super(durable.clone());
    this.#disk = disk;
    this.#env = env;
    this.#group = group;
    this.#durable = durable;
    disk.attach(this);
  }

  override async write(change: StorageWrite): Promise<void> {
    this.check();
    const { entries = [] } = change;
    if (Object.values(change).every((part) => part === undefined)) return;
    if (entries.length === 0) this.#disk.takeReserve();
    else this.#disk.takeRoom(entries.reduce((sum, { data }) => sum + RECORD_BYTES + data.length, 0));
    await super.write(change);
  }
  async append(entries: readonly Entry[]): Promise<Index> {
    const written = this.write({ entries });
    const { index } = this.last;
    await written;
    return index;
  }

  override async createSnapshot(place: SnapshotPlace): Promise<SnapshotWriter> {
    const writer = await super.createSnapshot(place);
    const write = async (chunk: Uint8Array): Promise<void> => {
      this.#disk.takeRoom(chunk.length);
      await writer.write(chunk);
    };
    return { ...writer, write };
  }

  setAside(_reason: string): Promise<void> {
    return this.#replaceBy(undefined);
  }

  async createSuccessor(): Promise<Successor> {
    this.check();
    const image = new StoreState(drawStoreId(this.#env));
    image.recordOpening(drawOpeningId(this.#env));
    const storage = new SimStorage(this.#disk, this.#env, this.#group, image);
    return {
      storage,
      replace: async () => {
        await storage.close();
        await this.#replaceBy(image);
        await this.close();
      },
      discard: () => storage.close(),
    };
  }

  async close(): Promise<void> {
    this.#failure ??= mosaikError("closed", "the store is closed");
    if (this.changesUnderWay > 0) {
      await new Promise<void>((resolve) => this.#whenIdle.push(resolve));
    }
    this.#disk.detach(this);
  }

  /** @internal */
  get changesUnderWay(): number {
    return this.#syncing.length + this.#pending.length;
  }

  /** @internal Simulates a power loss, and returns how many changes are lost. */
  lose(random: SeededRandom): number {
    const inFlight = [...this.#syncing, ...this.#pending];
    const kept = random.chance(1, 4) ? random.below(inFlight.length + 1) : 0;
    for (const change of inFlight.slice(0, kept)) change.apply(this.#durable);
    this.#syncing = [];
    this.#pending = [];
    this.#failure ??= mosaikError("closed", "the disk lost power");
    return inFlight.length - kept;
  }

  /** Replaces this store by another one, or by none, in one atomic change. */
  #replaceBy(image: StoreState | undefined): Promise<void> {
    const done = this.change((state) => {
      if (state === this.#durable) this.#disk.setImage(this.#group, image);
    });
    this.#isAside = true;
    return done;
  }

  protected async read<T>(read: (state: StoreState) => T): Promise<T> {
    this.check();
    await new Promise<void>((resolve) => this.#env.after(this.#disk.drawReadDelayUs() / 1000, resolve));
    this.check();
    return read(this.state);
  }

  protected async change(apply: (state: StoreState) => void): Promise<void> {
    this.check();
    assert(!this.#isAside, "a store cannot be changed after setAside");
    apply(this.state);
    await new Promise<void>((resolve, reject) => {
      this.#pending.push({ apply, resolve, reject });
      if (this.#syncing.length === 0) this.#startSync();
    });
  }

  protected check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  #startSync(): void {
    this.#syncing = this.#pending;
    this.#pending = [];
    this.#disk.syncs.run(() => this.#env.after(this.#disk.drawDelayUs() / 1000, () => this.#onSynced()));
  }

  #onSynced(): void {
    const changes = this.#syncing;
    this.#syncing = [];
    if (this.#disk.step(`sync ${changes.length}`)) {
      for (const change of changes) change.apply(this.#durable);
      for (const change of changes) change.resolve();
    } else this.#failChanges(changes);
    if (this.#pending.length > 0) this.#startSync();
    else this.#onIdle();
  }

  /** Runs in a separate tick, so that callers waiting for a change resume before those waiting for `close`. */
  #onIdle(): void {
    for (const resolve of this.#whenIdle.splice(0)) this.#env.after(0, resolve);
  }

  #failChanges(changes: readonly PendingChange[]): void {
    const failure = ioError(this.#disk);
    this.#failure ??= failure;
    for (const change of [...changes, ...this.#pending]) change.reject(failure);
    this.#pending = [];
  }
}
