import { assert, LIMITS } from "../env/index.ts";
import type { Entry, HardState, Index, LogPosition } from "../raft/index.ts";
import type { HeldSnapshot } from "./chunked-bytes.ts";
import type { IncarnationId, StorageWrite, StoreId } from "./types.ts";

/** The position before the first entry. */
const NOWHERE: LogPosition = { index: 0, term: 0 };

/**
 * The content of one store, in memory and without any durability. Each `InMemoryStorageBase` has one. Each change
 * is checked, because a gap in the log or a second incarnation is a bug of the caller, and no disk should keep it.
 */
export class StoreState {
  readonly storeId: StoreId;
  #incarnation: IncarnationId | undefined;
  #hardState: HardState = { term: 0, votedFor: undefined };
  #snapshot: HeldSnapshot | undefined;
  #openingIds: readonly string[] = [];
  #openingCount = 0;
  /** The position of the last entry that is pruned, or that the snapshot replaced. */
  #boundary = NOWHERE;
  /** The kept entries, without gaps, from `#boundary.index + 1` on. */
  #entries: Entry[] = [];

  constructor(storeId: StoreId) {
    this.storeId = storeId;
  }

  get incarnation(): IncarnationId | undefined {
    return this.#incarnation;
  }
  get hardState(): HardState {
    return this.#hardState;
  }
  get snapshot(): HeldSnapshot | undefined {
    return this.#snapshot;
  }
  get openingIds(): readonly string[] {
    return this.#openingIds;
  }
  get openingCount(): number {
    return this.#openingCount;
  }
  get last(): LogPosition {
    const last = this.#entries.at(-1);
    return last === undefined ? this.#boundary : { index: last.index, term: last.term };
  }
  get available(): { readonly start: Index; readonly end: Index } {
    return { start: this.#boundary.index, end: this.last.index };
  }

  clone(): StoreState {
    const copy = new StoreState(this.storeId);
    copy.#incarnation = this.#incarnation;
    copy.#hardState = this.#hardState;
    copy.#snapshot = this.#snapshot;
    copy.#openingIds = this.#openingIds;
    copy.#openingCount = this.#openingCount;
    copy.#boundary = this.#boundary;
    copy.#entries = [...this.#entries];
    return copy;
  }

  get(index: Index): Entry | undefined {
    return this.#entries[index - this.#boundary.index - 1];
  }

  getRange(from: Index, to: Index): readonly Entry[] {
    const first = this.#boundary.index + 1;
    return this.#entries.slice(Math.max(0, from - first), Math.max(0, to - first + 1));
  }

  termAt(index: Index): number | undefined {
    if (index === 0) return 0;
    return index === this.#boundary.index ? this.#boundary.term : this.get(index)?.term;
  }

  write(change: StorageWrite): void {
    if (change.incarnation !== undefined) {
      const isNew = this.#incarnation === undefined || this.#incarnation === change.incarnation;
      assert(isNew, "a store cannot be bound to a second incarnation");
      this.#incarnation = change.incarnation;
    }
    if (change.hardState !== undefined) this.#hardState = change.hardState;
    if (change.truncateFrom !== undefined) this.truncate(change.truncateFrom);
    for (const entry of change.entries ?? []) {
      assert(entry.index === this.last.index + 1, `entry ${entry.index} cannot follow ${this.last.index}`);
      this.#entries.push(entry);
    }
  }

  truncate(from: Index): void {
    this.#entries.length = Math.min(this.#entries.length, Math.max(0, from - this.#boundary.index - 1));
  }

  prunePrefix(upTo: Index): void {
    const index = Math.min(upTo, this.last.index);
    if (index <= this.#boundary.index) return;
    const term = this.termAt(index);
    assert(term !== undefined, "a retained entry must have a term");
    this.#entries = this.#entries.slice(index - this.#boundary.index);
    this.#boundary = { index, term };
  }

  recordOpening(id: string): void {
    this.#openingIds = [...this.#openingIds, id].slice(-LIMITS.openingIdsMax);
    this.#openingCount++;
  }

  saveSnapshot(snapshot: HeldSnapshot): void {
    if (snapshot.index <= (this.#snapshot?.index ?? 0)) return;
    assert(snapshot.index <= this.last.index, "a snapshot must not be ahead of the log");
    this.#snapshot = snapshot;
  }

  /** @internal For tests that rebuild this state from what a store shows. */
  replaceSnapshot(snapshot: HeldSnapshot | undefined): void {
    this.#snapshot = snapshot;
  }

  resetTo(snapshot: HeldSnapshot, whose: StorageWrite = {}): void {
    this.write(whose);
    this.#snapshot = snapshot;
    this.#boundary = { index: snapshot.index, term: snapshot.term };
    this.#entries = [];
  }
}
