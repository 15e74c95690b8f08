import type { Key } from "../../keys.ts";
import { LIFETIME_MS_MAX } from "../lifetime-codec.ts";
import { entryBytes } from "../memory-costs.ts";
import type { StoredEntry } from "../stored-entry.ts";
import { ChunkedArray } from "../structures/chunked-array.ts";
import { textOfKey } from "../structures/key-map.ts";
import type { ItemMap } from "../structures/layered-map.ts";

/** Each change of the map sorts this many of the initial entries. */
const SORTED_PER_CHANGE = 4;

/**
 * The entries of a map in the order of their eviction: least recently used, then soonest to expire, then oldest write,
 * then by key. Entries from before version 4 have no recorded use, so they come first.
 *
 * It depends only on the entries, so it is not part of a snapshot, and each replica builds it when it first needs it.
 * Sorting a large map would block the event loop, so the initial entries start in a binary heap, which takes linear
 * time to build, and are sorted a few at a time.
 */
export class EvictionOrder {
  /** The memory of the entries, as version 2 counts it. */
  bytes = 0;
  /** The values written since this replica built the order. A hint for local readers. */
  writes = 0;
  readonly #map: ItemMap<Key, StoredEntry>;
  readonly #sorted = new ChunkedArray<StoredEntry>();
  /** The initial entries that are not sorted yet, including those that have left the map since. */
  readonly #heap: StoredEntry[];

  constructor(map: ItemMap<Key, StoredEntry>) {
    this.#map = map;
    this.#heap = [...map.values()];
    for (const entry of this.#heap) this.bytes += entryBytes(entry, 2);
    for (let at = (this.#heap.length >> 1) - 1; at >= 0; at--) sink(this.#heap, at);
  }

  at(index: number): StoredEntry | undefined {
    for (;;) {
      const [entry, unsorted] = [this.#sorted.at(index), this.#heap[0]];
      if (unsorted === undefined || (entry !== undefined && compare(entry, unsorted) < 0)) return entry;
      this.#moveHeapTopToSorted();
    }
  }

  /** Called after the map has changed. */
  replace(before: StoredEntry | undefined, after: StoredEntry | undefined): void {
    if (before !== undefined) {
      this.#sorted.removeAfter((entry) => compare(entry, before) < 0, before);
      this.bytes -= entryBytes(before, 2);
    }
    if (after !== undefined) {
      this.#insertSorted(after);
      this.bytes += entryBytes(after, 2);
      if (after.position !== before?.position) this.writes++;
    }
    for (let count = 0; count < SORTED_PER_CHANGE && this.#heap.length > 0; count++) this.#moveHeapTopToSorted();
  }

  #moveHeapTopToSorted(): void {
    const heap = this.#heap;
    const first = heap[0] as StoredEntry;
    const last = heap.pop() as StoredEntry;
    if (heap.length > 0) {
      heap[0] = last;
      sink(heap, 0);
    }
    if (this.#map.get(first.key) === first) this.#insertSorted(first);
  }

  #insertSorted(added: StoredEntry): void {
    this.#sorted.insertAfter((entry) => compare(entry, added) < 0, added);
  }
}

/** Moves an entry down the heap until no child comes before it. */
function sink(heap: StoredEntry[], from: number): void {
  const entry = heap[from] as StoredEntry;
  let at = from;
  for (let child = 2 * at + 1; child < heap.length; child = 2 * at + 1) {
    if (child + 1 < heap.length && compare(heap[child + 1] as StoredEntry, heap[child] as StoredEntry) < 0) child++;
    if (compare(entry, heap[child] as StoredEntry) <= 0) break;
    heap[at] = heap[child] as StoredEntry;
    at = child;
  }
  heap[at] = entry;
}

function compare(a: StoredEntry, b: StoredEntry): number {
  const difference = (a.usedAt ?? 0) - (b.usedAt ?? 0) || endOf(a) - endOf(b) || a.position - b.position;
  if (difference !== 0 || a.key === b.key) return difference;
  return textOfKey(a.key) < textOfKey(b.key) ? -1 : 1;
}

/**
 * Group time and the wall clock cannot be compared. A cache uses `ttlMs` only before version 2, so those entries are
 * the older ones and come first.
 */
function endOf({ lifetime }: StoredEntry): number {
  if (lifetime === undefined || "client" in lifetime) return Number.MAX_SAFE_INTEGER;
  return "dueMs" in lifetime ? lifetime.dueMs : 4 * LIFETIME_MS_MAX + lifetime.expiresAt;
}
