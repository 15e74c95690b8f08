import { assert } from "../env/index.ts";
import type { Entry, Index, LogPosition, Term } from "./types.ts";

/** The size of an entry without its data. It is counted, so that many empty entries are not free. */
export const ENTRY_OVERHEAD_BYTES = 32;

export function bytesOf(entry: Entry): number {
  return ENTRY_OVERHEAD_BYTES + entry.data.length;
}

/** True if a log that ends at `a` is less up to date than one that ends at `b` (Raft paper, section 5.4.1). */
export function isBehind(a: LogPosition, b: LogPosition): boolean {
  return a.term !== b.term ? a.term < b.term : a.index < b.index;
}

/**
 * The in-memory log: contiguous entries after `base`, which is 0/0 or the position of a compacted entry.
 *
 * Terms never decrease along the log, so positions are found by binary search. Ranges are immutable arrays. Requesting
 * the same range twice in a row (for the disk, then for each follower) returns the same array.
 */
export class Log {
  #base: LogPosition;
  #entries: Entry[];
  #recent: { from: Index; to: Index; entries: readonly Entry[] } | undefined;

  constructor(base: LogPosition, entries: readonly Entry[]) {
    this.#base = { index: base.index, term: base.term };
    this.#entries = [];
    for (const entry of entries) this.append(entry);
  }

  /** The position before the first entry. */
  get base(): LogPosition {
    return this.#base;
  }

  get lastIndex(): Index {
    return this.#base.index + this.#entries.length;
  }

  get lastTerm(): Term {
    return this.#entries[this.#entries.length - 1]?.term ?? this.#base.term;
  }

  get last(): LogPosition {
    return { index: this.lastIndex, term: this.lastTerm };
  }

  at(index: Index): Entry | undefined {
    return this.#entries[index - this.#base.index - 1];
  }

  /** Undefined before `base` and beyond the end. */
  termAt(index: Index): Term | undefined {
    return index === this.#base.index ? this.#base.term : this.at(index)?.term;
  }

  has(place: LogPosition): boolean {
    return this.termAt(place.index) === place.term;
  }

  some(isMatch: (entry: Entry) => boolean): boolean {
    return this.#entries.some(isMatch);
  }

  logPositionAt(index: Index): LogPosition {
    const term = this.termAt(index);
    assert(term !== undefined, `index ${index} must be in the log`);
    return { index, term };
  }

  /** Returns the last position whose index and term are not above those of `limit`. Two logs cannot agree beyond it. */
  lastNotAbove(limit: LogPosition): LogPosition {
    let low = 0; // entries before `low` have a term that is low enough
    let high = Math.max(0, Math.min(limit.index, this.lastIndex) - this.#base.index);
    while (low < high) {
      const middle = (low + high) >>> 1;
      const entry = this.#entries[middle];
      if (entry !== undefined && entry.term <= limit.term) low = middle + 1;
      else high = middle;
    }
    return this.logPositionAt(this.#base.index + low);
  }

  append(entry: Entry): void {
    assert(entry.index === this.lastIndex + 1, `entry ${entry.index} must follow entry ${this.lastIndex}`);
    assert(entry.term >= this.lastTerm, `entry ${entry.index} has term ${entry.term}, below its predecessor's`);
    this.#entries.push(entry);
  }

  /** Removes the entries from `index` on. */
  truncateFrom(index: Index): void {
    assert(index > this.#base.index, `truncation at ${index} must not reach into the snapshot`);
    if (index > this.lastIndex) return;
    this.#entries.length = index - this.#base.index - 1;
    this.#recent = undefined;
  }

  /** Removes the entries up to `index`, which must be in the log. */
  dropUpTo(index: Index): void {
    const base = this.logPositionAt(index);
    this.#entries = this.#entries.slice(index - this.#base.index);
    this.#base = base;
    this.#recent = undefined;
  }

  /** Removes all entries, and continues after `base`. */
  restartAt({ index, term }: LogPosition): void {
    this.#base = { index, term };
    this.#entries = [];
    this.#recent = undefined;
  }

  /** Returns entries from `from` to `to`, both included. Both must be in the log. */
  range(from: Index, to: Index): readonly Entry[] {
    if (from > to) return NO_ENTRIES;
    assert(from > this.#base.index && to <= this.lastIndex, `range ${from}..${to} must be in the log`);
    if (this.#recent === undefined || this.#recent.from !== from || this.#recent.to !== to) {
      const start = from - this.#base.index - 1;
      this.#recent = { from, to, entries: this.#entries.slice(start, start + to - from + 1) };
    }
    return this.#recent.entries;
  }

  /**
   * Like `range`, but stops at `entriesMax`, or after the entry that reaches `bytesMax`. Returns at least one entry if
   * there is one.
   */
  batch(from: Index, to: Index, limits: { entriesMax: number; bytesMax: number }): readonly Entry[] {
    const end = Math.min(to, this.lastIndex, from + limits.entriesMax - 1);
    let bytes = 0;
    let index = from;
    while (index <= end && bytes < limits.bytesMax) {
      const entry = this.at(index);
      assert(entry !== undefined, `entry ${index} must be in the log`);
      bytes += bytesOf(entry);
      index++;
    }
    return this.range(from, index - 1);
  }
}

const NO_ENTRIES: readonly Entry[] = Object.freeze([]);
