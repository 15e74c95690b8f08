import type { Collection } from "../collection.ts";
import { KeyedCollection } from "../keyed/keyed-collection.ts";
import { removeEntry } from "../keyed/keyed-operations.ts";
import type { Store } from "../store.ts";
import type { StoredEntry } from "../stored-entry.ts";
import { cacheBytesMax, EVICTIONS_MAX } from "./cache-operations.ts";

/**
 * The maps that give way to other collections. From version 4, an entry with a `usedAt` counts as free memory for their
 * writes, and is evicted after them. An entry that a plain write has stored has none, so it is safe even under a name
 * that was a cache before.
 */
export class Caches {
  /** Replicas may differ in its order, and in the maps that have nothing to evict. */
  readonly #maps = new Map<string, KeyedCollection>();

  get isEmpty(): boolean {
    return this.#maps.size === 0;
  }

  get evictableBytes(): number {
    let bytes = 0;
    for (const { evictable } of this.#maps.values()) bytes += evictable.bytes;
    return bytes;
  }

  addIfEvictable(collection: Collection): void {
    if (collection instanceof KeyedCollection && collection.evictable.count > 0)
      this.#maps.set(collection.name, collection);
  }

  onDropped(name: string): void {
    this.#maps.delete(name);
  }

  /**
   * Evicts until a quarter of the group is free. It exceeds `EVICTIONS_MAX` only to undo growth beyond the limit.
   *
   * @param formerBytes - before the command
   */
  shrink(store: Store, formerBytes: number): void {
    const [goalBytes, limitBytes] = [cacheBytesMax(store.bytesMax), Math.max(store.bytesMax, formerBytes)];
    for (let count = 0; store.bytes > (count < EVICTIONS_MAX ? goalBytes : limitBytes); count++) {
      const map = this.#largest();
      if (map === undefined) return;
      // The entries without a use come first.
      removeEntry(store, map, map.evictionOrder.at(map.size - map.evictable.count) as StoredEntry, false);
    }
  }

  #largest(): KeyedCollection | undefined {
    let largest: KeyedCollection | undefined;
    for (const map of this.#maps.values()) {
      const lead = map.evictable.bytes - (largest?.evictable.bytes ?? 0);
      if (lead > 0 || (lead === 0 && largest !== undefined && map.name < largest.name)) largest = map;
    }
    return largest;
  }
}
