import type { Key } from "../../keys.ts";

/** Something that expires. */
export interface Timed {
  /** Empty for a client. */
  readonly collection: string;
  readonly key: Key;
  /**
   * The lifetime of an entry, the holder of a lock, or the client. It must be small, because it may stay here for a
   * long time.
   */
  readonly subject: object;
}

/** The columns are split into pages, because an array copies all its items when it grows. */
const PAGE_BITS = 12;
/** The bits of an index that select the row in its page. */
const ROW = (1 << PAGE_BITS) - 1;

interface Columns {
  readonly times: number[];
  readonly arrivals: number[];
  readonly collections: string[];
  readonly keys: Key[];
  readonly subjects: object[];
}

/**
 * A binary heap of `Timed` items: the earliest first, and those of one time in order of arrival. Every entry with a
 * lifetime has an item here, so they are stored in columns, which take half the memory of an `EventQueue`.
 */
export class TimedQueue {
  readonly #pages: Columns[] = [];
  #size = 0;
  #pushed = 0;

  get size(): number {
    return this.#size;
  }
  get firstMs(): number | undefined {
    return this.#pages[0]?.times[0];
  }

  push({ collection, key, subject }: Timed, timeMs: number): void {
    if (this.#size >> PAGE_BITS === this.#pages.length)
      this.#pages.push({ times: [], arrivals: [], collections: [], keys: [], subjects: [] });
    const page = this.#pageOf(this.#size);
    page.times.push(timeMs);
    page.arrivals.push(this.#pushed++);
    page.collections.push(collection);
    page.keys.push(key);
    page.subjects.push(subject);
    this.#siftUp(this.#size++);
  }

  /** The queue must not be empty. */
  pop(): Timed {
    const first = this.#itemAt(0);
    this.#swap(0, this.size - 1);
    this.#truncate(this.size - 1);
    this.#siftDown(0, this.size);
    return first;
  }

  /**
   * Checks up to `count` items before index `end`, the last one first, and drops those that are not wanted.
   *
   * @returns the `end` for the next call, or 0 once all items are checked
   */
  retain(isWanted: (item: Timed) => boolean, end: number, count: number): number {
    let { size } = this;
    let at = Math.min(end, size) - 1;
    for (let left = count; left > 0 && at >= 0; left--) {
      if (isWanted(this.#itemAt(at))) at--;
      else if (at === --size) at--;
      else {
        this.#swap(at, size);
        // If the last item rises, its parent takes this place and has not been checked yet.
        if (this.#siftUp(at) === at) this.#siftDown(at--, size);
      }
    }
    this.#truncate(size);
    return at + 1;
  }

  /** @returns the item's new index */
  #siftUp(from: number): number {
    let at = from;
    for (let parent = (at - 1) >> 1; at > 0 && this.#isBefore(at, parent); parent = (at - 1) >> 1) {
      this.#swap(at, parent);
      at = parent;
    }
    return at;
  }

  #siftDown(from: number, size: number): void {
    for (let at = from, left = 2 * at + 1; left < size; left = 2 * at + 1) {
      const child = left + 1 < size && this.#isBefore(left + 1, left) ? left + 1 : left;
      if (this.#isBefore(at, child)) return;
      this.#swap(at, child);
      at = child;
    }
  }

  #pageOf(at: number): Columns {
    return this.#pages[at >> PAGE_BITS] as Columns;
  }

  #isBefore(a: number, b: number): boolean {
    const one = this.#pageOf(a);
    const other = this.#pageOf(b);
    const difference = (one.times[a & ROW] as number) - (other.times[b & ROW] as number);
    if (difference !== 0) return difference < 0;
    return (one.arrivals[a & ROW] as number) < (other.arrivals[b & ROW] as number);
  }

  #itemAt(at: number): Timed {
    const { collections, keys, subjects } = this.#pageOf(at);
    return { collection: collections[at & ROW], key: keys[at & ROW], subject: subjects[at & ROW] } as Timed;
  }

  #swap(a: number, b: number): void {
    const one = this.#pageOf(a);
    const other = this.#pageOf(b);
    // Not by `swap`, because V8 would then box the times.
    const timeMs = one.times[a & ROW] as number;
    one.times[a & ROW] = other.times[b & ROW] as number;
    other.times[b & ROW] = timeMs;
    swap(one.arrivals, a, other.arrivals, b);
    swap(one.collections, a, other.collections, b);
    swap(one.keys, a, other.keys, b);
    swap(one.subjects, a, other.subjects, b);
  }

  #truncate(size: number): void {
    if (size === this.#size) return;
    this.#size = size;
    this.#pages.length = (size >> PAGE_BITS) + 1;
    const { times, arrivals, collections, keys, subjects } = this.#pageOf(size);
    for (const column of [times, arrivals, collections, keys, subjects]) column.length = size & ROW;
  }
}

function swap(one: unknown[], a: number, other: unknown[], b: number): void {
  const item = one[a & ROW];
  one[a & ROW] = other[b & ROW];
  other[b & ROW] = item;
}
