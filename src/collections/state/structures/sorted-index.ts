import { ChunkedArray } from "./chunked-array.ts";

/** Immutable items in a fixed order. No two may compare as equal. A copy costs little. */
export class SortedIndex<T> {
  readonly #isBefore: (one: T, other: T) => boolean;
  readonly #sequence: ChunkedArray<T>;

  constructor(isBefore: (one: T, other: T) => boolean, sequence = new ChunkedArray<T>()) {
    this.#isBefore = isBefore;
    this.#sequence = sequence;
  }

  get size(): number {
    return this.#sequence.length;
  }
  get first(): T | undefined {
    return this.#sequence.first;
  }

  at(index: number): T | undefined {
    return this.#sequence.at(index);
  }

  add(item: T): void {
    const { last } = this.#sequence;
    if (last === undefined || this.#isBefore(last, item)) this.#sequence.push(item);
    else this.#sequence.insertAfter((other) => this.#isBefore(other, item), item);
  }

  delete(item: T): void {
    if (item === this.first) this.#sequence.shift();
    else this.#sequence.removeAfter((other) => this.#isBefore(other, item), item);
  }

  /** The items that follow those for which `isBefore` holds, as long as `isWithin` holds. */
  range(isBefore: (item: T) => boolean, isWithin: (item: T) => boolean, max = Number.POSITIVE_INFINITY): T[] {
    return this.#sequence.range(isBefore, isWithin, max);
  }

  /** How many of the first items satisfy `isWithin`. */
  count(isWithin: (item: T) => boolean): number {
    return this.#sequence.count(isWithin);
  }

  /** The first items, as long as `isWithin` holds. */
  leading(isWithin: (item: T) => boolean, max = Number.POSITIVE_INFINITY): T[] {
    return this.#sequence.range(() => false, isWithin, max);
  }

  fork(): SortedIndex<T> {
    return new SortedIndex(this.#isBefore, this.#sequence.fork());
  }

  /** The current items. Later changes do not show, and the result can be iterated repeatedly. */
  capture(): ChunkedArray<T> {
    return this.#sequence.fork();
  }
}
