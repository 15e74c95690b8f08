import { type Key, keySize } from "../keys.ts";
import type { CollectionFactory } from "./collection.ts";
import type { Operation } from "./command-types.ts";
import type { StoredEntry } from "./stored-entry.ts";

// What counts toward `maxBytes`. All members must count alike, so a figure changes only with the version of the state
// machine. Those of version 2 were measured on Node 20, and test/features/collections/heap-kit.ts compares them with
// the heap.

/** An entry costs the same with and without a lifetime, so that `touch` never needs room. */
export const ENTRY_BYTES = 170;
const ITEM_BYTES = 60;
const RANKED_BYTES = 160;
export const CLAIM_BYTES = 300;
export const LOCK_BYTES = 560;
const VERSION_1 = { entryBytes: 120, lifetimeBytes: 130 } as const;

interface Sized {
  readonly key: Key;
  readonly value: string;
}

/** @param entry.lifetime - what matters is whether there is one */
export function entryBytes({ key, value, lifetime }: Sized & { readonly lifetime: unknown }, version: number): number {
  if (version >= 2) return ENTRY_BYTES + keyBytes(key, version) + value.length;
  return VERSION_1.entryBytes + keySize(key) + value.length + (lifetime === undefined ? 0 : VERSION_1.lifetimeBytes);
}

/** What replacing an entry adds. The key is the same, so it need not be measured. */
export function replacedBytes(before: StoredEntry, after: StoredEntry, version: number): number {
  return version >= 2 ? after.value.length - before.value.length : entryBytes(after, 1) - entryBytes(before, 1);
}

export function itemBytes(value: string): number {
  return ITEM_BYTES + value.length;
}

export function rankedBytes({ key, value }: Sized, version: number): number {
  return RANKED_BYTES + keyBytes(key, version) + value.length;
}

export function claimBytes(key: Key, version: number): number {
  return CLAIM_BYTES + keyBytes(key, version);
}

/** A lock without its claims. */
export function lockBytes(version: number): number {
  return version >= 2 ? LOCK_BYTES : 0;
}

/** A collection without its items. */
export function collectionBytes(name: string, { emptyBytes }: CollectionFactory, version: number): number {
  return version >= 2 ? emptyBytes + textBytes(name) : 0;
}

/** An upper bound of what an operation adds to its collection in version 2, whatever the state. */
export function addedBytesMax(operation: Operation, { itemBytesMax }: CollectionFactory): number {
  const { key, value, values } = operation as Operation & Partial<Sized> & { values?: readonly string[] };
  let bytes = itemBytesMax;
  if (key !== undefined) bytes += typeof key === "string" ? 2 * key.length : keyBytes(key, 2);
  // An increment has no value, and stores a number.
  bytes += value?.length ?? 9;
  if (values !== undefined) for (const item of values) bytes += itemBytes(item);
  return bytes;
}

function keyBytes(key: Key, version: number): number {
  if (version < 2) return keySize(key);
  if (typeof key === "string") return textBytes(key);
  // A small `KeyMap` keeps the digits next to the number.
  return typeof key === "number" ? 24 : 32 + Math.ceil(1.5 * `${key}`.length);
}

const BEYOND_LATIN_1 = /[\u0100-\uffff]/;

/** V8 stores two bytes per character if any of them needs it. */
export function textBytes(text: string): number {
  return BEYOND_LATIN_1.test(text) ? 2 * text.length : text.length;
}
