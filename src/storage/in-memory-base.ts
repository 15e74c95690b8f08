import type { Entry, HardState, Index, LogPosition } from "../raft/index.ts";
import type { SnapshotData } from "./chunked-bytes.ts";
import { headOf, heldSnapshot, memorySnapshotReader, memorySnapshotWriter } from "./memory-snapshot.ts";
import type { StoreState } from "./store-state.ts";
import type {
  IncarnationId,
  Snapshot,
  SnapshotHead,
  SnapshotPlace,
  SnapshotReader,
  SnapshotWriter,
  Storage,
  StorageWrite,
  StoreId,
  Successor,
} from "./types.ts";

/**
 * The base of the stores whose whole content is a `StoreState` in memory. A subclass decides when reads and changes
 * complete: immediately in `MemoryStorage`, and after a simulated delay on a `SimDisk`.
 */
export abstract class InMemoryStorageBase implements Storage {
  /** The content that the process sees, including changes that are not durable yet. */
  protected readonly state: StoreState;
  readonly predecessor = undefined;

  constructor(state: StoreState) {
    this.state = state;
  }

  /** Throws if the store is closed or has failed. */
  protected abstract check(): void;
  protected abstract read<T>(read: (state: StoreState) => T): Promise<T>;
  /** Applies a change to `state` immediately, and resolves when it is durable. */
  protected abstract change(apply: (state: StoreState) => void): Promise<void>;
  abstract append(entries: readonly Entry[]): Promise<Index>;
  abstract setAside(reason: string): Promise<void>;
  abstract createSuccessor(): Promise<Successor>;
  abstract close(): Promise<void>;

  get storeId(): StoreId {
    return this.state.storeId;
  }
  get incarnation(): IncarnationId | undefined {
    return this.state.incarnation;
  }
  get hardState(): HardState {
    return this.state.hardState;
  }
  get snapshot(): SnapshotHead | undefined {
    const { snapshot } = this.state;
    return snapshot && headOf(snapshot);
  }
  get openingIds(): readonly string[] {
    return this.state.openingIds;
  }
  get openingCount(): number {
    return this.state.openingCount;
  }
  get last(): LogPosition {
    return this.state.last;
  }
  get available(): { readonly start: Index; readonly end: Index } {
    return this.state.available;
  }

  get(index: Index): Promise<Entry | undefined> {
    return this.read((state) => state.get(index));
  }
  getRange(from: Index, to: Index): Promise<readonly Entry[]> {
    return this.read((state) => state.getRange(from, to));
  }
  termAt(index: Index): Promise<number | undefined> {
    return this.read((state) => state.termAt(index));
  }
  write(change: StorageWrite): Promise<void> {
    return this.change((state) => state.write(change));
  }
  truncate(from: Index): Promise<void> {
    return this.change((state) => state.truncate(from));
  }
  prunePrefix(upTo: Index): Promise<void> {
    return this.change((state) => state.prunePrefix(upTo));
  }
  resetTo(snapshot: Snapshot): Promise<void> {
    return this.change((state) => state.resetTo(heldSnapshot(snapshot)));
  }
  async createSnapshot(place: SnapshotPlace): Promise<SnapshotWriter> {
    return this.snapshotWriter(place);
  }
  protected snapshotWriter(place: SnapshotPlace, empty?: SnapshotData): SnapshotWriter {
    this.check();
    return memorySnapshotWriter(
      place,
      {
        save: (snapshot) => this.change((state) => state.saveSnapshot(snapshot)),
        install: (snapshot, whose) => this.change((state) => state.resetTo(snapshot, whose)),
      },
      empty,
    );
  }
  openSnapshot(): Promise<SnapshotReader | undefined> {
    return this.read(({ snapshot }) => snapshot && memorySnapshotReader(snapshot));
  }
}
