/** A cache that drops the least recently used entry when it is full. */
export class RecentValues<Key, Value> {
  readonly #values = new Map<Key, Value>();
  readonly #sizeMax: number;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  /** Returns the cached value, or else caches the result of `create`. If that throws, nothing changes. */
  obtain(key: Key, create: () => Value): Value {
    const value = this.#values.get(key) ?? create();
    this.#values.delete(key);
    this.#values.set(key, value);
    if (this.#values.size > this.#sizeMax) this.#values.delete(this.#values.keys().next().value as Key);
    return value;
  }

  /** Unlike `obtain`, this does not count as a use. */
  peek(key: Key): Value | undefined {
    return this.#values.get(key);
  }

  values(): Iterable<Value> {
    return this.#values.values();
  }

  delete(key: Key): void {
    this.#values.delete(key);
  }
}
