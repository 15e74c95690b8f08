/** The methods of a `Map` that collections use. */
export interface ItemMap<K, V> {
  readonly size: number;
  get(key: K): V | undefined;
  set(key: K, value: V): unknown;
  delete(key: K): boolean;
  keys(): Iterable<K>;
  values(): Iterable<V>;
}

/**
 * A copy-on-write layer over another map. It behaves like a copy, including key order, but costs only as much as its
 * changes.
 */
export class LayeredMap<K, V> implements ItemMap<K, V> {
  readonly #base: ItemMap<K, V>;
  /** Keys of the base that were deleted here. If they are set again, they come last, as in any map. */
  readonly #deleted = new Set<K>();
  /** New values of keys that are at their place in the base. */
  readonly #replaced = new Map<K, V>();
  readonly #added = new Map<K, V>();

  constructor(base: ItemMap<K, V>) {
    this.#base = base;
  }

  get size(): number {
    return this.#base.size - this.#deleted.size + this.#added.size;
  }

  get(key: K): V | undefined {
    return (
      this.#added.get(key) ?? this.#replaced.get(key) ?? (this.#deleted.has(key) ? undefined : this.#base.get(key))
    );
  }

  set(key: K, value: V): void {
    const isInPlace = this.#base.get(key) !== undefined && !this.#deleted.has(key);
    (isInPlace ? this.#replaced : this.#added).set(key, value);
  }

  delete(key: K): boolean {
    if (this.#added.delete(key)) return true;
    if (this.#deleted.has(key) || this.#base.get(key) === undefined) return false;
    this.#replaced.delete(key);
    this.#deleted.add(key);
    return true;
  }

  /** The keys that the base lacks, or that were deleted and set again. */
  addedKeys(): Iterable<K> {
    return this.#added.keys();
  }

  *keys(): Generator<K, void, void> {
    for (const key of this.#base.keys()) if (!this.#deleted.has(key)) yield key;
    yield* this.#added.keys();
  }

  *values(): Generator<V, void, void> {
    for (const key of this.keys()) yield this.get(key) as V;
  }
}
