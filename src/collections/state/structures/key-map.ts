import type { Key } from "../../keys.ts";
import { ItemPages, itemsFrom, type Page } from "./item-pages.ts";
import { hashOfText } from "./key-hash.ts";
import type { ItemMap } from "./layered-map.ts";
import { NO_SLOT, SlotIndex } from "./slot-index.ts";

/**
 * A `Map` rehashes all its keys in one step when it grows, which takes about 100 ms for a million, so it holds at most
 * this many.
 */
export const SMALL_SIZE_MAX = 16_384;

interface Keyed {
  readonly key: Key;
}

/**
 * The pages that a full `Map` was copied to. Only iterators that started on that `Map` need them, so they are held
 * weakly.
 */
const copies = new WeakMap<object, readonly Page<unknown>[]>();

/**
 * Items by their keys, in order of insertion, as in a `Map`. It starts as a `Map`, and becomes a `LargeKeyMap` when
 * that is full.
 *
 * V8 hashes numbers predictably, so a service's users could choose colliding keys and slow the map down. String hashes
 * are seeded, so numbers are looked up as strings.
 */
export class KeyMap<V extends Keyed> implements ItemMap<Key, V> {
  #small: Map<string, V> | undefined = new Map();
  #large: LargeKeyMap<V> | undefined;
  /** Caches the last lookup, because the steps of a command look up the same key repeatedly. */
  #latestKey: Key | undefined;
  #latest: V | undefined;

  get size(): number {
    return this.#small?.size ?? (this.#large as LargeKeyMap<V>).size;
  }
  /** The most keys that one change can rehash. */
  get tableSizeMax(): number {
    return this.#large?.index.tableSizeMax ?? this.size;
  }

  get(key: Key): V | undefined {
    if (key !== this.#latestKey) {
      const small = this.#small;
      this.#latest = small === undefined ? this.#large?.get(key) : small.get(textOfKey(key));
      this.#latestKey = key;
    }
    return this.#latest;
  }

  /** @param key - the same as `item.key` */
  set(key: Key, item: V): void {
    const small = this.#small;
    if (small === undefined) this.#large?.set(key, item);
    else if (small.set(textOfKey(key), item).size === SMALL_SIZE_MAX) this.#switchToLargeMap(small);
    this.#latestKey = key;
    this.#latest = item;
  }

  delete(key: Key): boolean {
    this.#latestKey = undefined;
    this.#latest = undefined;
    return this.#small?.delete(textOfKey(key)) ?? (this.#large as LargeKeyMap<V>).delete(key);
  }

  clear(): void {
    this.#latestKey = undefined;
    this.#latest = undefined;
    (this.#small ?? this.#large)?.clear();
  }

  *keys(): Generator<Key, void, void> {
    for (const { key } of this.values()) yield key;
  }

  values(): Generator<V, void, void> {
    return this.#large === undefined ? this.#valuesFromSmall() : itemsFrom(this.#large.pages.first, 0);
  }

  /** The current items. Later changes do not show, and the result can be iterated repeatedly. */
  capture(): Iterable<V> {
    return this.#large?.pages.capture() ?? [...(this.#small as Map<string, V>).values()];
  }

  *#valuesFromSmall(): Generator<V, void, void> {
    const small = this.#small;
    if (small === undefined) return yield* this.values();
    const items = small.values();
    while (this.#small === small) {
      const { done, value } = items.next();
      if (done === true) return;
      yield value;
    }
    // The `Map` has not changed since it was copied, so the number of items left in it gives the place in the copy.
    const pages = copies.get(small) as readonly Page<V>[];
    const pageSize = small.size / pages.length;
    const visited = small.size - [...items].length;
    const number = Math.min(Math.floor(visited / pageSize), pages.length - 1);
    yield* itemsFrom(pages[number] as Page<V>, visited - number * pageSize);
  }

  #switchToLargeMap(small: Map<string, V>): void {
    const large = new LargeKeyMap<V>();
    for (const item of small.values()) large.set(item.key, item);
    const pages: Page<V>[] = [];
    for (let page: Page<V> | undefined = large.pages.first; page !== undefined; page = page.next) pages.push(page);
    copies.set(small, pages);
    this.#small = undefined;
    this.#large = large;
  }
}

/** A map in which no change takes long, whatever its size. */
class LargeKeyMap<V extends Keyed> {
  index = new SlotIndex();
  readonly pages = new ItemPages<V>(({ key }, from, to) => this.index.move(hashOfText(textOfKey(key)), from, to));
  size = 0;
  /** The last lookup, so that a `set` or `delete` after a `get` needs no second one. */
  #key: Key | undefined;
  #hash = 0;
  #slot = NO_SLOT;

  get(key: Key): V | undefined {
    const slot = this.#findSlot(key);
    return slot === NO_SLOT ? undefined : this.pages.at(slot);
  }

  set(key: Key, item: V): void {
    if (this.#findSlot(key) !== NO_SLOT) return this.pages.replace(this.#slot, item);
    this.#slot = this.pages.push(item);
    this.index.add(this.#hash, this.#slot);
    this.size++;
  }

  delete(key: Key): boolean {
    if (this.#findSlot(key) === NO_SLOT) return false;
    this.index.remove(this.#hash, this.#slot);
    this.pages.remove(this.#slot);
    this.#slot = NO_SLOT;
    this.size--;
    return true;
  }

  clear(): void {
    this.index = new SlotIndex();
    this.pages.clear();
    this.#slot = NO_SLOT;
    this.size = 0;
  }

  #findSlot(key: Key): number {
    if (key !== this.#key) {
      this.#key = key;
      this.#hash = hashOfText(textOfKey(key));
      this.#slot = this.index.find(this.#hash, key, this.pages);
    }
    return this.#slot;
  }
}

/** Maps each key to a unique string. Nearly all strings map to themselves. */
export function textOfKey(key: Key): string {
  if (typeof key === "number") return `\0n${key}`;
  if (typeof key === "bigint") return `\0b${key}`;
  return key.charCodeAt(0) === 0 ? `\0t${key}` : key;
}
