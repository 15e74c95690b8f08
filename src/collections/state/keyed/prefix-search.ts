import { hasPrefix, type Key } from "../../keys.ts";
import type { LayeredMap } from "../structures/layered-map.ts";
import { isKeyBefore } from "../structures/sorted-keys.ts";
import type { KeyedCollection } from "./keyed-collection.ts";

/** Sorting so many keys takes about 10 ms. */
export const FEW_KEYS = 4_096;
/** For more than this share of all keys, a visit of the others costs less than removing them does. */
const MANY_SHARE = 1 / 32;

/**
 * The keys that start with `prefix`: in ascending order if they are few, and otherwise in order of insertion. That
 * depends only on the entries, which matters because members differ in what they have sorted.
 */
export function keysWithPrefix(collection: KeyedCollection, prefix: string): readonly Key[] {
  const { entries, original } = collection;
  const isWanted = (key: Key): boolean => hasPrefix(key, prefix);
  // A transaction's copy does not live long enough to repay an index, and has no watchers that could see the order.
  if (original !== undefined) {
    const added = [...(entries as LayeredMap<Key, unknown>).addedKeys()].filter(isWanted);
    return [...new Set([...keysWithPrefix(original, prefix), ...added])].filter(
      (key) => entries.get(key) !== undefined,
    );
  }
  const max = Math.floor(Math.max(FEW_KEYS, MANY_SHARE * entries.size));
  const few = collection.sortedKeys.range((key) => isKeyBefore(key, prefix), isWanted, max + 1);
  if (few.length <= max) return few;
  // The caller removes them, and that would sort them in the index.
  collection.dropSortedKeys();
  const keys: Key[] = [];
  for (const { key } of entries.values()) if (isWanted(key)) keys.push(key);
  return keys;
}
