import type { Key } from "../keys.ts";

/** Something that expires. */
export interface Timed {
  /** Empty for a client. */
  readonly collection: string;
  readonly key: Key;
  /** The lifetime of an entry, the holder of a lock, or the client. It must be small, because it may stay here for a long time. */
  readonly subject: object;
}

/**
 * A binary heap of `Timed` items: the earliest first, and those of one time in order of arrival. Every entry with a lifetime has an item here, so they
 * are stored in columns, which take half the memory of an `EventQueue`.
 */
export class TimedQueue {
  readonly #times: number[] = [];
  readonly #arrivals: number[] = [];
  readonly #collections: string[] = [];
  readonly #keys: Key[] = [];
  readonly #subjects: object[] = [];
  #pushed = 0;

  get size(): number {
    return this.#times.length;
  }
  get firstMs(): number | undefined {
    return this.#times[0];
  }

  push({ collection, key, subject }: Timed, timeMs: number): void {
    this.#times.push(timeMs);
    this.#arrivals.push(this.#pushed++);
    this.#collections.push(collection);
    this.#keys.push(key);
    this.#subjects.push(subject);
    this.#rise(this.size - 1);
  }

  /** The queue must not be empty. */
  pop(): Timed {
    const first = this.#itemAt(0);
    this.#swap(0, this.size - 1);
    this.#truncate(this.size - 1);
    this.#sink(0, this.size);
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
        if (this.#rise(at) === at) this.#sink(at--, size);
      }
    }
    this.#truncate(size);
    return at + 1;
  }

  /** @returns the item's new index */
  #rise(from: number): number {
    let at = from;
    for (let parent = (at - 1) >> 1; at > 0 && this.#isBefore(at, parent); parent = (at - 1) >> 1) {
      this.#swap(at, parent);
      at = parent;
    }
    return at;
  }

  #sink(from: number, size: number): void {
    for (let at = from, left = 2 * at + 1; left < size; left = 2 * at + 1) {
      const child = left + 1 < size && this.#isBefore(left + 1, left) ? left + 1 : left;
      if (this.#isBefore(at, child)) return;
      this.#swap(at, child);
      at = child;
    }
  }

  #isBefore(a: number, b: number): boolean {
    const difference = (this.#times[a] as number) - (this.#times[b] as number);
    return difference === 0 ? (this.#arrivals[a] as number) < (this.#arrivals[b] as number) : difference < 0;
  }

  #itemAt(at: number): Timed {
    return { collection: this.#collections[at], key: this.#keys[at], subject: this.#subjects[at] } as Timed;
  }

  #swap(a: number, b: number): void {
    // Not by `swap`, because V8 would then box the times.
    const timeMs = this.#times[a] as number;
    this.#times[a] = this.#times[b] as number;
    this.#times[b] = timeMs;
    swap(this.#arrivals, a, b);
    swap(this.#collections, a, b);
    swap(this.#keys, a, b);
    swap(this.#subjects, a, b);
  }

  #truncate(size: number): void {
    for (const column of [this.#times, this.#arrivals, this.#collections, this.#keys, this.#subjects])
      column.length = size;
  }
}

function swap(items: unknown[], a: number, b: number): void {
  const item = items[a];
  items[a] = items[b];
  items[b] = item;
}
