import type { Key } from "../keys.ts";
import type { ItemMap } from "./layered-map.ts";

/**
 * Items by their keys, in order of insertion, as in a `Map`.
 *
 * V8 hashes numbers predictably, so a service's users could choose colliding keys and slow the map down. String hashes are seeded, so numbers are looked up
 * as strings.
 */
export class KeyMap<V extends { readonly key: Key }> implements ItemMap<Key, V> {
  readonly #items = new Map<string, V>();
  /** Caches the last lookup, because the steps of a command look up the same key repeatedly. */
  #latestKey: Key | undefined;
  #latest: V | undefined;

  get size(): number {
    return this.#items.size;
  }

  get(key: Key): V | undefined {
    if (key !== this.#latestKey) {
      this.#latest = this.#items.get(textOfKey(key));
      this.#latestKey = key;
    }
    return this.#latest;
  }

  set(key: Key, item: V): void {
    this.#items.set(textOfKey(key), item);
    this.#latestKey = key;
    this.#latest = item;
  }

  delete(key: Key): boolean {
    this.#latestKey = undefined;
    this.#latest = undefined;
    return this.#items.delete(textOfKey(key));
  }

  *keys(): Generator<Key, void, void> {
    for (const { key } of this.#items.values()) yield key;
  }

  values(): IterableIterator<V> {
    return this.#items.values();
  }
}

/** Maps each key to a unique string. Nearly all strings map to themselves. */
export function textOfKey(key: Key): string {
  if (typeof key === "number") return `\0n${key}`;
  if (typeof key === "bigint") return `\0b${key}`;
  return key.charCodeAt(0) === 0 ? `\0t${key}` : key;
}
