import { assert, LIMITS } from "../../env/index.ts";
import type { Entry, HardState, Index, LogPosition, Term } from "../../raft/index.ts";
import type { SnapshotHead, StorageWrite } from "../types.ts";
import { EntryIndex, type EntryPlace } from "./entry-index.ts";
import { afterRecord, type LogRecord, type SnapshotRef, type StoreMetadata } from "./record-codec.ts";

/** The records for a change that is valid after all earlier ones. */
export interface PlannedChange {
  /** Empty if the change has no effect. */
  readonly records: readonly LogRecord[];
  /** A snapshot to delete once the change is durable. */
  readonly obsolete?: SnapshotRef | undefined;
  readonly snapshot?: SnapshotHead;
  /** The log moves on to the next segment first. */
  readonly startsSegment?: boolean;
  /** Deletes the segments without kept entries, even if this change removes none. */
  readonly dropsSegments?: boolean;
}

/**
 * The state that the store shows: all admitted changes, durable or not. It keeps the entries that are not in a file
 * yet. The `plan` methods check a change without applying it, and throw if it is invalid.
 */
export class StoreView {
  #metadata: StoreMetadata;
  #index: EntryIndex;
  #snapshot: SnapshotHead | undefined;
  readonly #pending = new Map<Index, Entry>();

  constructor(metadata: StoreMetadata, index: EntryIndex = new EntryIndex(0), snapshot?: SnapshotHead) {
    this.#metadata = metadata;
    this.#index = index;
    this.#snapshot = snapshot;
  }

  get metadata(): StoreMetadata {
    return this.#metadata;
  }
  get snapshot(): SnapshotHead | undefined {
    return this.#snapshot;
  }

  /** The data of the log's entries, up to the size at which segments stop growing. */
  get keptBytes(): number {
    return this.#index.keptBytes(LIMITS.snapshotEveryBytesMax);
  }

  termAt(index: Index): Term | undefined {
    if (index === 0) return 0;
    const { boundary } = this.#metadata;
    return index === boundary.index ? boundary.term : this.#index.termAt(index);
  }

  /** Returns the entry itself if it is not in a file yet, and its location otherwise. */
  find(index: Index): { readonly entry: Entry } | { readonly place: EntryPlace } | undefined {
    const entry = this.#pending.get(index);
    if (entry !== undefined) return { entry };
    const place = this.#index.locate(index);
    return place && { place };
  }

  planWrite(change: StorageWrite): PlannedChange {
    const { incarnation, hardState, truncateFrom, entries } = change;
    const records: LogRecord[] = [];
    if (incarnation !== undefined && incarnation !== this.#metadata.incarnation) {
      assert(this.#metadata.incarnation === undefined, "a store cannot be bound to a second incarnation");
      records.push({ type: "incarnation", incarnation });
    }
    if (hardState !== undefined && !isSame(hardState, this.#metadata.hardState)) {
      records.push({ type: "hard-state", hardState });
    }
    let { last } = this.#metadata;
    if (truncateFrom !== undefined && truncateFrom <= last.index) {
      const kept = this.#positionOf(Math.max(truncateFrom - 1, this.#metadata.boundary.index));
      if (kept.index < last.index) records.push({ type: "truncate", last: kept });
      last = kept;
    }
    if (entries !== undefined && entries.length > 0) {
      for (const [i, { index }] of entries.entries()) {
        assert(index === last.index + 1 + i, `entry ${index} cannot follow ${last.index + i}`);
      }
      records.push({ type: "entries", entries });
    }
    return { records };
  }

  planPrune(upTo: Index): PlannedChange {
    const index = Math.min(upTo, this.#metadata.last.index);
    if (index <= this.#metadata.boundary.index) return { records: [] };
    return { records: [{ type: "prune", boundary: this.#positionOf(index) }] };
  }

  planSave(snapshot: SnapshotRef, head: SnapshotHead): PlannedChange {
    const old = this.#metadata.snapshot;
    if (snapshot.index <= (old?.index ?? 0)) return { records: [], obsolete: snapshot };
    assert(snapshot.index <= this.#metadata.last.index, "a snapshot must not be ahead of the log");
    return { records: [{ type: "snapshot", snapshot }], obsolete: old, snapshot: head };
  }

  planReset(snapshot: SnapshotRef, head: SnapshotHead, whose: StorageWrite = {}): PlannedChange {
    const { records } = this.planWrite(whose);
    return { records: [...records, { type: "reset", snapshot }], obsolete: this.#metadata.snapshot, snapshot: head };
  }

  /** @returns the first segment that is still needed, or undefined if that did not change */
  apply({ records, snapshot, dropsSegments = false }: PlannedChange, tail: number): number | undefined {
    let hasRemoved = false;
    for (const record of records) {
      if (record.type === "entries") {
        this.#appendEntries(record.entries);
        continue;
      }
      const before = this.#metadata;
      this.#metadata = afterRecord(before, record);
      if (record.type === "truncate") this.#dropPendingEntries(record.last.index + 1, before.last.index);
      if (record.type === "prune") this.#dropPendingEntries(before.boundary.index + 1, record.boundary.index);
      if (record.type === "truncate") this.#index.truncate(record.last.index + 1);
      if (record.type === "prune") this.#index.prune(record.boundary.index);
      if (record.type === "reset") this.#resetLog(record.snapshot.index);
      hasRemoved ||= record.type === "truncate" || record.type === "prune" || record.type === "reset";
    }
    if (snapshot !== undefined) this.#snapshot = snapshot;
    return hasRemoved || dropsSegments ? (this.#index.firstSegment ?? tail) : undefined;
  }

  /** Records that the entry is in a file. Has no effect if the entry was removed or replaced meanwhile. */
  place(entry: Entry, segment: number, position: number): void {
    if (this.#pending.get(entry.index) !== entry) return;
    this.#pending.delete(entry.index);
    this.#index.place(entry.index, segment, position);
  }

  #appendEntries(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.#index.append(entry.index, entry.term, entry.data.length);
      this.#pending.set(entry.index, entry);
    }
    const { index, term } = entries.at(-1) ?? this.#metadata.last;
    this.#metadata = { ...this.#metadata, last: { index, term } };
  }

  #resetLog(index: Index): void {
    this.#pending.clear();
    this.#index = new EntryIndex(index);
  }

  #dropPendingEntries(from: Index, to: Index): void {
    if (this.#pending.size === 0) return;
    for (let index = from; index <= to; index++) this.#pending.delete(index);
  }

  #positionOf(index: Index): LogPosition {
    const term = this.termAt(index);
    assert(term !== undefined, "a retained entry must have a term");
    return { index, term };
  }
}

function isSame(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.votedFor === b.votedFor;
}
