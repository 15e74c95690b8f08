import { assert } from "../../env/index.ts";
import type { Index, Term } from "../../raft/index.ts";

/** The location of an entry in the log's files. `position` is 0 while the entry is not in a file. */
export interface EntryPlace {
  readonly segment: number;
  readonly position: number;
  /** The length of the entry's data. */
  readonly dataBytes: number;
}

/** A value that all entries from `first` to the next run share. */
interface Run {
  readonly first: Index;
  readonly value: number;
}

const CAPACITY_MIN = 64;

/**
 * Maps each retained entry to its location, using eight bytes of memory per entry. Terms and segments are run-length
 * encoded because both only increase along a log. An entry is appended first, and gets its location once it is in a
 * file.
 */
export class EntryIndex {
  /** The index before the first kept entry. */
  #base: Index;
  #count = 0;
  /** Slots of pruned entries in front of the kept ones. */
  #dead = 0;
  #positions = new Uint32Array(CAPACITY_MIN);
  #dataBytes = new Uint32Array(CAPACITY_MIN);
  #terms: Run[] = [];
  #segments: Run[] = [];

  constructor(base: Index) {
    this.#base = base;
  }

  /** The index before the first kept entry. */
  get base(): Index {
    return this.#base;
  }
  get end(): Index {
    return this.#base + this.#count;
  }

  append(index: Index, term: Term, dataBytes: number): void {
    assert(index === this.end + 1, "entries must be appended without a gap");
    const slot = this.#dead + this.#count;
    if (slot === this.#positions.length) this.#compactOrGrowArrays();
    const at = this.#dead + this.#count++;
    this.#positions[at] = 0;
    this.#dataBytes[at] = dataBytes;
    if (this.#terms.at(-1)?.value !== term) this.#terms.push({ first: index, value: term });
  }

  /** Records where an entry was written. Entries must be placed in their order. */
  place(index: Index, segment: number, position: number): void {
    this.#positions[this.#slotOfIndex(index)] = position;
    if (this.#segments.at(-1)?.value !== segment) this.#segments.push({ first: index, value: segment });
  }

  locate(index: Index): EntryPlace | undefined {
    if (index <= this.#base || index > this.end) return undefined;
    const slot = this.#slotOfIndex(index);
    const position = this.#positions[slot] ?? 0;
    const segment = position === 0 ? 0 : (find(this.#segments, index) ?? 0);
    return { segment, position, dataBytes: this.#dataBytes[slot] ?? 0 };
  }

  termAt(index: Index): Term | undefined {
    return index <= this.#base || index > this.end ? undefined : find(this.#terms, index);
  }

  /**
   * The first segment with a kept entry. Undefined while none is in a file, when the only run may be that of pruned
   * entries.
   */
  get firstSegment(): number | undefined {
    const first = this.locate(this.#base + 1);
    return first === undefined || first.position === 0 ? undefined : first.segment;
  }

  /** The data of the kept entries. The count stops at about `max`. */
  keptBytes(max: number): number {
    let bytes = 0;
    for (let at = 0; at < this.#count && bytes < max; at++) bytes += this.#dataBytes[this.#dead + at] ?? 0;
    return bytes;
  }

  truncate(from: Index): void {
    if (from > this.end) return;
    if (from <= this.#base) {
      this.#base = from - 1;
      this.#count = 0;
    } else this.#count = from - 1 - this.#base;
    while ((this.#terms.at(-1)?.first ?? 0) >= from) this.#terms.pop();
    while ((this.#segments.at(-1)?.first ?? 0) >= from) this.#segments.pop();
    if (this.#count === 0) this.#clearRuns();
  }

  prune(upTo: Index): void {
    if (upTo <= this.#base) return;
    assert(upTo <= this.end, "cannot prune beyond the last entry");
    this.#dead += upTo - this.#base;
    this.#count -= upTo - this.#base;
    this.#base = upTo;
    dropBefore(this.#terms, upTo + 1);
    dropBefore(this.#segments, upTo + 1);
    if (this.#count === 0) this.#clearRuns();
  }

  /** The remaining runs belong to entries that were removed. */
  #clearRuns(): void {
    this.#terms = [];
    this.#segments = [];
    this.#dead = 0;
  }

  #slotOfIndex(index: Index): number {
    return this.#dead + index - this.#base - 1;
  }

  /** Makes room for more slots: drops those of pruned entries if they are many, and doubles the arrays otherwise. */
  #compactOrGrowArrays(): void {
    const isRoomy = this.#dead * 2 > this.#positions.length;
    const capacity = isRoomy ? this.#positions.length : this.#positions.length * 2;
    this.#positions = moved(this.#positions, this.#dead, capacity);
    this.#dataBytes = moved(this.#dataBytes, this.#dead, capacity);
    this.#dead = 0;
  }
}

function moved(old: Uint32Array, from: number, capacity: number): Uint32Array<ArrayBuffer> {
  const next = new Uint32Array(capacity);
  next.set(old.subarray(from));
  return next;
}

/** Returns the value of the run with `index`. */
function find(runs: readonly Run[], index: Index): number | undefined {
  let low = 0;
  let high = runs.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((runs[middle]?.first ?? 0) <= index) low = middle + 1;
    else high = middle;
  }
  return runs[low - 1]?.value;
}

/** Removes the runs that end before `index`. */
function dropBefore(runs: Run[], index: Index): void {
  let count = 0;
  while (count + 1 < runs.length && (runs[count + 1]?.first ?? 0) <= index) count++;
  runs.splice(0, count);
}
