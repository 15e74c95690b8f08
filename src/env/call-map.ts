/**
 * A `Map` for many short-lived entries. Do not add entries while you iterate over it.
 *
 * V8 links each discarded table of a `Map` to the next one. Once one of them is in the old generation, it keeps all
 * later tables and their entries alive until a full collection, which nearly doubles the CPU time of a call. An
 * occasional copy breaks that chain.
 */
export class CallMap<Key, Value> {
  #map = new Map<Key, Value>();
  #setsSinceCopy = 0;

  get size(): number {
    return this.#map.size;
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  set(key: Key, value: Value): void {
    if (++this.#setsSinceCopy > 1_024 + 4 * this.#map.size) {
      this.#map = new Map(this.#map);
      this.#setsSinceCopy = 0;
    }
    this.#map.set(key, value);
  }

  delete(key: Key): boolean {
    return this.#map.delete(key);
  }

  clear(): void {
    this.#map.clear();
  }

  keys(): Iterable<Key> {
    return this.#map.keys();
  }

  values(): Iterable<Value> {
    return this.#map.values();
  }

  [Symbol.iterator](): Iterator<[Key, Value]> {
    return this.#map.entries();
  }
}
