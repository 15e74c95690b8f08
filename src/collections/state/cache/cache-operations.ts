import { type Key, readKey, writeKey } from "../../keys.ts";
import type { Operation } from "../command-types.ts";
import type { KeyedCollection } from "../keyed/keyed-collection.ts";
import { type Put, put, putEntry, removeEntry } from "../keyed/keyed-operations.ts";
import { KIND } from "../kind-codes.ts";
import { collectionBytes, entryBytes } from "../memory-costs.ts";
import { operationType } from "../operation-type.ts";
import type { Store } from "../store.ts";
import type { StoredEntry } from "../stored-entry.ts";

/** Writes a value like `Put`, but leaves a quarter of the group's memory free. Since version 2. */
export interface CachePut extends Omit<Put, "code"> {
  readonly code: 6;
  /**
   * Other entries of the map are evicted until it holds at most this much, and the quarter is free. With 0, nothing is
   * evicted.
   */
  readonly budgetBytes: number;
}

/** Records that a member has read these keys of a cache, in this order. Since version 4. */
export interface MarkUsed extends Operation {
  readonly code: 90;
  readonly keys: readonly Key[];
}

export const USED_KEYS_MAX = 1_024;

export function markUsed(collection: string, keys: readonly Key[]): MarkUsed {
  return { code: 90, kind: KIND.map, collection, keys };
}

/** The `usedAt` of the current command's key with this index. */
function useAt({ position }: Store, index: number): number {
  return position * USED_KEYS_MAX + index;
}

/**
 * How far a cache may fill a group. All members must agree, so the share changes only with the version of the state
 * machine.
 */
export function cacheBytesMax(bytesMax: number): number {
  return Math.floor(0.75 * bytesMax);
}

const cachePut = operationType<CachePut>({
  ...put,
  code: 6,
  changes: "other",
  kinds: [KIND.map],
  write(writer, operation) {
    put.write(writer, operation);
    writer.varint(operation.budgetBytes);
  },
  read(reader, common) {
    const { kind, collection, key, value, lifetime } = put.read(reader, common) as Put;
    return { code: 6, kind, collection, key, value, lifetime, budgetBytes: reader.varint() };
  },
  apply(store, operation) {
    if (operation.budgetBytes > 0 && store.version >= 4) putAsUsed(store, operation);
    else put.apply(store, operation);
    if (operation.budgetBytes > 0) store.evictFor(operation);
    return true;
  },
});

function putAsUsed(store: Store, { collection, kind, key, value, lifetime }: CachePut): void {
  const map = store.open(collection, kind) as KeyedCollection;
  const before = map.entries.get(key);
  putEntry(store, map, before, {
    key: before?.key ?? key,
    value,
    position: store.position,
    lifetime: store.lifetimeOf(lifetime, before?.lifetime),
    usedAt: useAt(store, 0),
  });
  store.onUsed(map);
}

/**
 * Marking keys as used changes no position, and is no event for watchers. Members send it only once version 4 is
 * agreed.
 */
const used = operationType<MarkUsed>({
  code: 90,
  command: "write",
  kinds: [KIND.map],
  changes: "other",
  urgency: "normal",
  isDuty: true,
  keyOf: () => undefined,
  write(writer, { keys }) {
    writer.varint(keys.length);
    for (const key of keys) writeKey(writer, key);
  },
  read: (reader, { collection }) =>
    markUsed(
      collection,
      Array.from({ length: reader.count(USED_KEYS_MAX, 2) }, () => readKey(reader)),
    ),
  apply(store, { collection, keys }) {
    const map = store.find(collection) as KeyedCollection | undefined;
    if (map === undefined || store.version < 4) return false;
    for (const [index, read] of keys.entries()) {
      const before = map.entries.get(read);
      if (before === undefined) continue;
      const { key, value, position, lifetime } = before;
      const after = { key, value, position, lifetime, usedAt: useAt(store, index) };
      map.entries.set(key, after);
      map.recordChange(before, after);
    }
    store.onUsed(map);
    return true;
  },
});

export const CACHE_OPERATIONS = [cachePut, used];

/** True if the operations are those of one cache. No member sends them together with others. */
export function isCacheWrite(operations: readonly Operation[]): operations is readonly [CachePut, ...CachePut[]] {
  const first = operations[0] as CachePut | undefined;
  if (first?.code !== cachePut.code) return false;
  return (operations as readonly CachePut[]).every(
    (one) => one.code === first.code && one.collection === first.collection && one.budgetBytes === first.budgetBytes,
  );
}

/** True if each entry would fit once all others of its map are evicted. */
export function fitsAfterEviction(store: Store, puts: readonly [CachePut, ...CachePut[]], limitBytes: number): boolean {
  const [{ collection: name, budgetBytes }] = puts;
  const map = store.find(name) as KeyedCollection | undefined;
  const fixedBytes =
    map === undefined
      ? store.bytes + collectionBytes(name, store.kinds[KIND.map], 2)
      : store.bytes - map.evictionOrder.bytes;
  const freeBytes = Math.min(budgetBytes, limitBytes - fixedBytes);
  return puts.every((one) => entryBytes(one, 2) <= freeBytes);
}

/**
 * The most entries that one command evicts. They take more memory than a cache's largest command adds, so a map above
 * its limits shrinks with each write. All members must agree, so it changes only with the version of the state machine.
 */
export const EVICTIONS_MAX = 8_192;

/**
 * Removes entries until the map is within its budget and the group within `limitBytes`. The written entry stays.
 *
 * @returns how many it removed
 */
export function evict(
  store: Store,
  { collection, key: kept, budgetBytes }: Pick<CachePut, "collection" | "key" | "budgetBytes">,
  limitBytes: number,
  countMax: number,
): number {
  const map = store.find(collection) as KeyedCollection;
  const order = map.evictionOrder;
  let count = 0;
  for (; count < countMax && map.size > 1 && (order.bytes > budgetBytes || store.bytes > limitBytes); count++) {
    removeEntry(store, map, order.at(order.at(0)?.key === kept ? 1 : 0) as StoredEntry, false);
  }
  return count;
}

/** Removes the values that rejected writes would have replaced, because they are out of date. */
export function evictReplaced(store: Store, puts: readonly CachePut[]): void {
  for (const { collection, key } of puts) {
    const map = store.find(collection) as KeyedCollection | undefined;
    const entry = map?.entries.get(key);
    if (map !== undefined && entry !== undefined) removeEntry(store, map, entry, false);
  }
}
