import { PrefixSums } from "./prefix-sums.ts";

/** A longer chunk is split. */
const CHUNK_MAX = 512;

/**
 * An owner is a number, because a queue has twenty sequences, and an object for each would add a fifth to its memory.
 */
let lastOwner = 0;

interface Chunk<T> {
  readonly items: T[];
  /** The only sequence that may change the chunk. Others copy it first. */
  readonly owner: number;
}

/** The place behind the first `at` items of a chunk. The end is `at` 0 of the chunk after the last one. */
interface ChunkPlace {
  readonly chunk: number;
  readonly at: number;
}

/**
 * An ordered sequence with access by index, and binary search if it is sorted.
 *
 * Items are stored in chunks, so a change in the middle moves few of them. Copies are cheap because the chunks are
 * copy-on-write.
 *
 * A search takes a predicate that is true for a prefix of the items and false for the rest.
 */
export class ChunkedArray<T> implements Iterable<T> {
  /** No chunk is empty. */
  #chunks: Chunk<T>[] = [];
  /** Other sequences have the same array of chunks. */
  #isShared = false;
  #owner = ++lastOwner;
  #length = 0;
  /** The lengths of the chunks. Undefined after a chunk was added or removed, until it is needed. */
  #lengths: PrefixSums | undefined;

  get length(): number {
    return this.#length;
  }

  get first(): T | undefined {
    return this.#length === 0 ? undefined : (this.#chunks[0] as Chunk<T>).items[0];
  }
  get last(): T | undefined {
    if (this.#length === 0) return undefined;
    const { items } = this.#chunks[this.#chunks.length - 1] as Chunk<T>;
    return items[items.length - 1];
  }

  /** @returns undefined if there is no such index */
  at(index: number): T | undefined {
    if (index < 0 || index >= this.#length) return undefined;
    const { chunk, at } = this.#locateIndex(index);
    return this.#chunks[chunk]?.items[at];
  }

  fork(): ChunkedArray<T> {
    const copy = new ChunkedArray<T>();
    copy.#chunks = this.#markShared();
    copy.#isShared = true;
    copy.#length = this.#length;
    return copy;
  }

  push(item: T): void {
    const last = this.#chunks.length - 1;
    if (last < 0 || (this.#chunks[last] as Chunk<T>).items.length === CHUNK_MAX)
      return this.#insertItems({ chunk: last + 1, at: 0 }, [item]);
    this.#writableChunk(last).push(item);
    this.#lengths?.add(last, 1);
    this.#length++;
  }

  /** Removes the first item, which must exist. Unlike `splice`, this moves no other item. */
  shift(): void {
    const items = this.#writableChunk(0);
    items.shift();
    this.#length--;
    this.#lengths?.add(0, -1);
    if (items.length > 0) return;
    this.#chunks.shift();
    this.#lengths = undefined;
  }

  /** As `splice` of an array, with indexes that exist. */
  splice(start: number, deleteCount: number, items: readonly T[] = []): readonly T[] {
    const removed: T[] = [];
    while (removed.length < deleteCount) {
      for (const item of this.#removeFromChunk(this.#locateIndex(start), deleteCount - removed.length))
        removed.push(item);
    }
    if (items.length > 0) this.#insertItems(this.#locateIndex(start), items);
    return removed;
  }

  /** Inserts the item after those for which `isBefore` holds. */
  insertAfter(isBefore: (item: T) => boolean, item: T): void {
    this.#insertItems(this.#binarySearch(isBefore), [item]);
  }

  /**
   * Removes the item after those for which `isBefore` holds.
   *
   * @param only - if given, any other item stays
   */
  removeAfter(isBefore: (item: T) => boolean, only?: T): void {
    const place = this.#binarySearch(isBefore);
    if (only === undefined || this.#chunks[place.chunk]?.items[place.at] === only) this.#removeFromChunk(place, 1);
  }

  /** The number of items for which `isBefore` holds. */
  count(isBefore: (item: T) => boolean): number {
    const { chunk, at } = this.#binarySearch(isBefore);
    return chunk === this.#chunks.length ? this.#length : this.#chunkLengths().sumOf(chunk) + at;
  }

  /**
   * Copies the items after those for which `isBefore` holds, as long as `isWithin` holds. Unlike an iterator, this does
   * not slow down later changes.
   */
  range(isBefore: (item: T) => boolean, isWithin: (item: T) => boolean, max: number): T[] {
    const found: T[] = [];
    for (let { chunk, at } = this.#binarySearch(isBefore); chunk < this.#chunks.length; chunk++, at = 0) {
      const { items } = this.#chunks[chunk] as Chunk<T>;
      for (; at < items.length; at++) {
        if (found.length >= max || !isWithin(items[at] as T)) return found;
        found.push(items[at] as T);
      }
    }
    return found;
  }

  /** The items from this index on. Later changes do not show. */
  from(index: number): Iterable<T> {
    return upwards(this.#markShared(), this.#locateIndex(Math.min(index, this.#length)));
  }

  /** The items after those for which `isBefore` holds. Later changes do not show. */
  after(isBefore: (item: T) => boolean): Iterable<T> {
    return upwards(this.#markShared(), this.#binarySearch(isBefore));
  }

  /** The items for which `isBefore` holds, the last one first. Later changes do not show. */
  before(isBefore: (item: T) => boolean): Iterable<T> {
    return downwards(this.#markShared(), this.#binarySearch(isBefore));
  }

  [Symbol.iterator](): Iterator<T> {
    return this.from(0)[Symbol.iterator]();
  }

  /** From now on all chunks have to be copied before they change. */
  #markShared(): Chunk<T>[] {
    this.#isShared = true;
    this.#owner = ++lastOwner;
    return this.#chunks;
  }

  /** The items of a chunk, which may be changed. */
  #writableChunk(chunk: number): T[] {
    this.#writableChunks();
    const { items, owner } = this.#chunks[chunk] as Chunk<T>;
    if (owner === this.#owner) return items;
    const copy = [...items];
    this.#chunks[chunk] = { items: copy, owner: this.#owner };
    return copy;
  }

  #writableChunks(): Chunk<T>[] {
    if (this.#isShared) this.#chunks = [...this.#chunks];
    this.#isShared = false;
    return this.#chunks;
  }

  #insertItems({ chunk, at }: ChunkPlace, added: readonly T[]): void {
    const isEnd = chunk === this.#chunks.length;
    const last = this.#chunks[chunk - 1];
    if (isEnd && last !== undefined && last.items.length + added.length <= CHUNK_MAX) {
      this.#writableChunk(chunk - 1).push(...added);
      this.#lengths?.add(chunk - 1, added.length);
    } else if (isEnd) {
      this.#writableChunks().push(...this.#splitEvenly(added));
      this.#lengths = undefined;
    } else {
      const items = this.#writableChunk(chunk);
      if (items.length + added.length <= CHUNK_MAX) {
        items.splice(at, 0, ...added);
        this.#lengths?.add(chunk, added.length);
      } else {
        this.#chunks.splice(chunk, 1, ...this.#splitEvenly([...items.slice(0, at), ...added, ...items.slice(at)]));
        this.#lengths = undefined;
      }
    }
    this.#length += added.length;
  }

  /** Makes chunks of equal length. */
  #splitEvenly(items: readonly T[]): readonly Chunk<T>[] {
    const count = Math.ceil(items.length / CHUNK_MAX);
    // A fast path, because a queue's indexes often become empty and fill again.
    if (count === 1) return [{ items: items.slice(), owner: this.#owner }];
    const length = Math.ceil(items.length / count);
    return Array.from({ length: count }, (_, at) => ({
      items: items.slice(at * length, (at + 1) * length),
      owner: this.#owner,
    }));
  }

  /** Removes items of one chunk, at most `max`. */
  #removeFromChunk({ chunk, at }: ChunkPlace, max: number): readonly T[] {
    const items = this.#writableChunk(chunk);
    const removed = items.splice(at, max);
    this.#length -= removed.length;
    this.#lengths?.add(chunk, -removed.length);
    if (items.length === 0) {
      this.#chunks.splice(chunk, 1);
      this.#lengths = undefined;
    } else if (items.length < CHUNK_MAX / 4) {
      this.#mergeWithNext(chunk);
      if (chunk > 0) this.#mergeWithNext(chunk - 1);
    }
    return removed;
  }

  /** Joins a chunk with the next one if both are short. */
  #mergeWithNext(chunk: number): void {
    const [one, next] = [this.#chunks[chunk], this.#chunks[chunk + 1]];
    if (one === undefined || next === undefined || one.items.length + next.items.length > CHUNK_MAX / 2) return;
    this.#writableChunk(chunk).push(...next.items);
    this.#chunks.splice(chunk + 1, 1);
    this.#lengths = undefined;
  }

  #locateIndex(index: number): ChunkPlace {
    const chunks = this.#chunks;
    if (index === this.#length) return { chunk: chunks.length, at: 0 };
    // Both ends are found without `#lengths`, which a queue drops often.
    if (index < (chunks[0] as Chunk<T>).items.length) return { chunk: 0, at: index };
    const lastStart = this.#length - (chunks.at(-1) as Chunk<T>).items.length;
    if (index >= lastStart) return { chunk: chunks.length - 1, at: index - lastStart };
    const chunk = this.#chunkLengths().countWithin(index);
    return { chunk, at: index - this.#chunkLengths().sumOf(chunk) };
  }

  #binarySearch(isBefore: (item: T) => boolean): ChunkPlace {
    const chunk = countWhile(this.#chunks, ({ items }) => isBefore(items.at(-1) as T));
    return { chunk, at: countWhile(this.#chunks[chunk]?.items ?? [], isBefore) };
  }

  #chunkLengths(): PrefixSums {
    this.#lengths ??= new PrefixSums(this.#chunks.map(({ items }) => items.length));
    return this.#lengths;
  }
}

/** The number of items up to the last one for which the condition holds. */
function countWhile<T>(items: readonly T[], isBefore: (item: T) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (isBefore(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function* upwards<T>(chunks: readonly Chunk<T>[], { chunk: first, at: start }: ChunkPlace): Generator<T, void, void> {
  for (let chunk = first; chunk < chunks.length; chunk++) {
    const { items } = chunks[chunk] as Chunk<T>;
    for (let at = chunk === first ? start : 0; at < items.length; at++) yield items[at] as T;
  }
}

function* downwards<T>(chunks: readonly Chunk<T>[], { chunk: first, at: end }: ChunkPlace): Generator<T, void, void> {
  for (let chunk = first; chunk >= 0; chunk--) {
    const items = chunks[chunk]?.items ?? [];
    for (let at = (chunk === first ? end : items.length) - 1; at >= 0; at--) yield items[at] as T;
  }
}
