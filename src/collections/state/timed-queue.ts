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
    let at = this.#times.push(timeMs) - 1;
    this.#arrivals.push(this.#pushed++);
    this.#collections.push(collection);
    this.#keys.push(key);
    this.#subjects.push(subject);
    for (let parent = (at - 1) >> 1; at > 0 && this.#isBefore(at, parent); parent = (at - 1) >> 1) {
      this.#swap(at, parent);
      at = parent;
    }
  }

  /** The queue must not be empty. */
  pop(): Timed {
    const first = this.#itemAt(0);
    this.#swap(0, this.size - 1);
    this.#truncate(this.size - 1);
    this.#sink(0);
    return first;
  }

  /** Drops all other items, in linear time. */
  retain(isWanted: (item: Timed) => boolean): void {
    let size = 0;
    for (let at = 0; at < this.size; at++) if (isWanted(this.#itemAt(at))) this.#swap(at, size++);
    this.#truncate(size);
    for (let at = (size >> 1) - 1; at >= 0; at--) this.#sink(at);
  }

  #sink(from: number): void {
    for (let at = from, left = 2 * at + 1; left < this.size; left = 2 * at + 1) {
      const child = left + 1 < this.size && this.#isBefore(left + 1, left) ? left + 1 : left;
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
