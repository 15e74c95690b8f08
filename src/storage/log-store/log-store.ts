import type { Index, LogPosition, Term } from "../../raft/index.ts";

/** An entry of a `LogStore`. Its data is opaque, and never empty. */
export interface LogStoreEntry extends LogPosition {
  readonly data: Uint8Array;
}

/**
 * The log of one member of one group, with the methods of the Rust mosaik's `Storage` trait. Pass it to `logStorage`.
 *
 * Indexes start at 1 and never change. The *base* is the index and term just before the first entry, which are both 0
 * in a new store. Any method may return a promise, and calls never overlap. A write must be atomic, and must not return
 * or resolve until it is synced.
 */
export interface LogStore {
  /** Adds an entry after `last()`, and returns its index. */
  append(data: Uint8Array, term: Term): Index | Promise<Index>;
  /** Returns the index of the base as `start`, and that of `last()` as `end`. */
  available(): { start: Index; end: Index } | Promise<{ start: Index; end: Index }>;
  /** Returns an entry, or undefined if the log does not have it. */
  get(index: Index): Omit<LogStoreEntry, "index"> | undefined | Promise<Omit<LogStoreEntry, "index"> | undefined>;
  /** Returns the entries that the log has between `from` and `to`, including both, in order. */
  getRange(from: Index, to: Index): readonly LogStoreEntry[] | Promise<readonly LogStoreEntry[]>;
  /** Deletes this entry and all later ones. */
  truncate(from: Index): void | Promise<void>;
  /** Returns the index and term of the newest entry, or the base if there are no entries. */
  last(): LogPosition | Promise<LogPosition>;
  /** Returns the term of an entry or of the base, 0 for index 0, and undefined otherwise. */
  termAt(index: Index): Term | undefined | Promise<Term | undefined>;
  /** Deletes this entry and all earlier ones, and makes it the base. */
  prunePrefix(upTo: Index): void | Promise<void>;
  /** Deletes all entries and sets the base, which may be lower than before. */
  resetTo(base: LogPosition): void | Promise<void>;
}

/** A `LogStore` that lasts as long as its process. Use it without a `directory`. */
export class InMemoryLogStore implements LogStore {
  #base: LogPosition = { index: 0, term: 0 };
  #entries: LogStoreEntry[] = [];

  /** Adds an entry after `last()`, and returns its index. */
  append(data: Uint8Array, term: Term): Index {
    const index = this.last().index + 1;
    this.#entries.push({ index, term, data });
    return index;
  }

  /** Returns the index of the base as `start`, and that of `last()` as `end`. */
  available(): { start: Index; end: Index } {
    return { start: this.#base.index, end: this.last().index };
  }

  /** Returns an entry, or undefined if the log does not have it. */
  get(index: Index): LogStoreEntry | undefined {
    return this.#entries[index - this.#base.index - 1];
  }

  /** Returns the entries that the log has between `from` and `to`, including both, in order. */
  getRange(from: Index, to: Index): readonly LogStoreEntry[] {
    return this.#entries.slice(this.#countUpTo(from - 1), this.#countUpTo(to));
  }

  /** Deletes this entry and all later ones. */
  truncate(from: Index): void {
    this.#entries.splice(this.#countUpTo(from - 1));
  }

  /** Returns the index and term of the newest entry, or the base if there are no entries. */
  last(): LogPosition {
    const { index, term } = this.#entries.at(-1) ?? this.#base;
    return { index, term };
  }

  /** Returns the term of an entry or of the base, 0 for index 0, and undefined otherwise. */
  termAt(index: Index): Term | undefined {
    if (index === 0) return 0;
    return index === this.#base.index ? this.#base.term : this.get(index)?.term;
  }

  /** Deletes this entry and all earlier ones, and makes it the base. */
  prunePrefix(upTo: Index): void {
    const { index, term } = this.#entries.splice(0, this.#countUpTo(upTo)).at(-1) ?? this.#base;
    this.#base = { index, term };
  }

  /** Deletes all entries and sets the base, which may be lower than before. */
  resetTo({ index, term }: LogPosition): void {
    this.#base = { index, term };
    this.#entries = [];
  }

  #countUpTo(index: Index): number {
    return Math.max(0, index - this.#base.index);
  }
}
