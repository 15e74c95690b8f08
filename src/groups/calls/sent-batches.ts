/** The array is compacted once this many items at its start were deleted, and they are at least half of it. */
const STALE_MIN = 64;

/**
 * The batches of one session that were sent and not applied yet, by their numbers. These count from 1, and batches are
 * applied in that order.
 */
export class SentBatches<T> {
  #items: (T | undefined)[] = [];
  /** The number of the item at index 0. */
  #base = 1;
  /** The index of the first item that was not deleted. */
  #start = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }
  /** The lowest number that is still here, or `next` if none is. */
  get first(): number {
    return this.#base + this.#start;
  }
  /** The number that the next batch gets. */
  get next(): number {
    return this.#base + this.#items.length;
  }

  /** @returns the batch's number */
  add(item: T): number {
    this.#size++;
    return this.#base + this.#items.push(item) - 1;
  }

  get(number: number): T | undefined {
    return number >= this.first && number < this.next ? this.#items[number - this.#base] : undefined;
  }

  /** @param number - of a batch that is still here */
  replace(number: number, item: T): void {
    this.#items[number - this.#base] = item;
  }

  delete(number: number): void {
    if (this.get(number) === undefined) return;
    const items = this.#items;
    items[number - this.#base] = undefined;
    this.#size--;
    while (this.#start < items.length && items[this.#start] === undefined) this.#start++;
    if (this.#start < STALE_MIN || 2 * this.#start < items.length) return;
    this.#items = items.slice(this.#start);
    this.#base += this.#start;
    this.#start = 0;
  }

  toArray(): T[] {
    return this.#items.filter((item) => item !== undefined);
  }

  /** Deletes all batches. Their numbers are not used again. */
  clear(): void {
    this.#base = this.next;
    this.#items = [];
    this.#start = 0;
    this.#size = 0;
  }
}
