/**
 * A queue that serves keys round-robin, and each key's items in arrival order. A key with many items delays the
 * others by only one item per round.
 */
export class FairQueue<T> {
  /** Waiting items by key. The first key is served next. */
  readonly #waiting = new Map<string, Set<T>>();

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** @returns a function that removes the item. It has no effect after the item was taken */
  add(key: string, item: T): () => void {
    const here = this.#waiting.get(key) ?? new Set();
    here.add(item);
    this.#waiting.set(key, here);
    return () => {
      if (here.delete(item) && here.size === 0) this.#waiting.delete(key);
    };
  }

  /** Removes and returns the next item, or undefined if the queue is empty. */
  take(): T | undefined {
    for (const [key, here] of this.#waiting) {
      const [item] = here;
      this.#waiting.delete(key);
      if (item === undefined) continue;
      here.delete(item);
      // The key goes behind the others.
      if (here.size > 0) this.#waiting.set(key, here);
      return item;
    }
    return undefined;
  }
}
