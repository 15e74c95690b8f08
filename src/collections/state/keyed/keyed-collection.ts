import { LIMITS, recognizeAcrossCopies } from "../../../env/index.ts";
import type { ByteReader, ByteWriter } from "../../../wire/index.ts";
import { type Key, readKey, writeKey } from "../../keys.ts";
import type { Clients } from "../clients.ts";
import type { Collection, ContentItem } from "../collection.ts";
import { KIND, type Kind } from "../kind-codes.ts";
import { dueMsOf, expiresAtOf, type Lifetime, readLifetime, writeLifetime } from "../lifetime-codec.ts";
import { entryBytes } from "../memory-costs.ts";
import type { StoredEntry } from "../stored-entry.ts";
import { KeyMap } from "../structures/key-map.ts";
import { type ItemMap, LayeredMap } from "../structures/layered-map.ts";
import { SortedIndex } from "../structures/sorted-index.ts";
import { isKeyBefore, SortedKeys } from "../structures/sorted-keys.ts";
import { EvictionOrder } from "./eviction-order.ts";

/** In a snapshot, it marks a `usedAt` in front of the lifetime, whose tags are lower. Since version 4. */
const USED_TAG = 0x80;

function readUse(reader: ByteReader): number {
  reader.skip(1);
  return reader.varint();
}

function hasDeadline(entry: StoredEntry | undefined): entry is StoredEntry {
  return expiresAtOf(entry?.lifetime) !== Number.POSITIVE_INFINITY;
}

function expiresBefore(a: StoredEntry, b: StoredEntry): boolean {
  const difference = expiresAtOf(a.lifetime) - expiresAtOf(b.lifetime) || a.position - b.position;
  return difference === 0 ? isKeyBefore(a.key, b.key) : difference < 0;
}

/** Entries by their keys, in order of insertion: a map, a set, a cell, or a write-once value. */
export class KeyedCollection implements Collection {
  readonly kind: Kind;
  readonly name: string;
  changedAt = 0;
  /** No entry has an earlier `expiresAt`. A hint for local readers, not part of the replicated state. */
  earliestExpiresAt = Number.POSITIVE_INFINITY;
  readonly entries: ItemMap<Key, StoredEntry>;
  /** The collection that this is a fork of. */
  readonly original: KeyedCollection | undefined;
  /** The entries that a cache has written or read, and their memory. A fork does not count those of its original. */
  readonly evictable = { count: 0, bytes: 0 };
  #evictionOrder: EvictionOrder | undefined;
  #sortedKeys: SortedKeys | undefined;
  /** The entries with an `expiresAt`, the earliest first. A fork has none, and uses that of its original. */
  #byDeadline: SortedIndex<StoredEntry> | undefined;
  /** The keys that a fork has written. */
  #writtenKeys: Set<Key> | undefined;

  constructor(name: string, kind: Kind, original?: KeyedCollection) {
    this.name = name;
    this.kind = kind;
    this.original = original;
    this.entries = original === undefined ? new KeyMap<StoredEntry>() : new LayeredMap(original.entries);
  }

  get size(): number {
    return this.entries.size;
  }

  /** Built on first use, so only maps that evict pay for it. */
  get evictionOrder(): EvictionOrder {
    this.#evictionOrder ??= new EvictionOrder(this.entries);
    return this.#evictionOrder;
  }

  /** Built on first use, so only collections that are scanned or cleared by prefix pay for it. */
  get sortedKeys(): SortedKeys {
    this.#sortedKeys ??= new SortedKeys(() => this.entries.keys());
    return this.#sortedKeys;
  }

  dropSortedKeys(): void {
    this.#sortedKeys = undefined;
  }

  recordChange(before: StoredEntry | undefined, after: StoredEntry | undefined): void {
    this.#evictionOrder?.replace(before, after);
    if (hasDeadline(before)) this.#byDeadline?.delete(before);
    if (hasDeadline(after)) this.#addDeadline(after);
    if (after !== undefined) this.#writtenKeys?.add(after.key);
    this.#countEvictable(before, -1);
    this.#countEvictable(after, 1);
    if (before === undefined) this.#sortedKeys?.add((after as StoredEntry).key);
    else if (after === undefined) this.#sortedKeys?.delete(before.key);
  }

  #countEvictable(entry: StoredEntry | undefined, sign: 1 | -1): void {
    if (entry?.usedAt === undefined) return;
    this.evictable.count += sign;
    this.evictable.bytes += sign * entryBytes(entry, 2);
  }

  /** Removes all entries, and returns them. */
  takeAll(): Iterable<StoredEntry> {
    const { entries } = this;
    const all = this.items();
    if (entries instanceof KeyMap) entries.clear();
    else for (const { key } of all) entries.delete(key);
    Object.assign(this.evictable, { count: 0, bytes: 0 });
    this.#evictionOrder = undefined;
    this.#byDeadline = undefined;
    this.#sortedKeys = undefined;
    return all;
  }

  positionOf(key: Key): number {
    return this.entries.get(key)?.position ?? 0;
  }

  isAt(key: Key, position: number): boolean {
    return this.positionOf(key) === position;
  }

  dueOf(key: Key, subject: object, clients: Clients): number | undefined {
    const lifetime = this.entries.get(key)?.lifetime;
    if (lifetime === undefined || lifetime !== subject) return undefined;
    return "expiresAt" in lifetime ? lifetime.expiresAt : dueMsOf(lifetime, clients);
  }

  recordDeadline(lifetime: Lifetime | undefined): void {
    this.earliestExpiresAt = Math.min(this.earliestExpiresAt, expiresAtOf(lifetime));
  }

  /** The number of entries whose `expiresAt` has not passed. */
  sizeAt(wallMs: number): number {
    if (wallMs < this.earliestExpiresAt) return this.size;
    if (this.original !== undefined) return this.size - this.expiredAt(wallMs).length;
    return this.size - (this.#deadlineOrder?.count(({ lifetime }) => expiresAtOf(lifetime) <= wallMs) ?? 0);
  }

  /** The entries whose `expiresAt` has passed, and that the leader has not removed yet. */
  expiredAt(wallMs: number): readonly StoredEntry[] {
    if (wallMs < this.earliestExpiresAt) return [];
    const isExpired = (entry: StoredEntry | undefined): entry is StoredEntry => expiresAtOf(entry?.lifetime) <= wallMs;
    if (this.original === undefined) return this.#deadlineOrder?.leading(isExpired) ?? [];
    const keys = new Set(this.#writtenKeys);
    for (const { key } of this.original.expiredAt(wallMs)) keys.add(key);
    return Array.from(keys, (key) => this.entries.get(key)).filter(isExpired);
  }

  /** Also refreshes the hint, because the earliest entries may be gone. */
  get #deadlineOrder(): SortedIndex<StoredEntry> | undefined {
    this.earliestExpiresAt = expiresAtOf(this.#byDeadline?.first?.lifetime);
    return this.#byDeadline;
  }

  /** The index grows with each write, because sorting a large collection later would block the event loop. */
  #addDeadline(entry: StoredEntry): void {
    if (this.original !== undefined) return;
    this.#byDeadline ??= new SortedIndex(expiresBefore);
    this.#byDeadline.add(entry);
  }

  *timed(): Generator<{ readonly key: Key; readonly subject: Lifetime }> {
    for (const { key, lifetime } of this.entries.values()) if (lifetime !== undefined) yield { key, subject: lifetime };
  }

  fork(): KeyedCollection {
    const copy = new KeyedCollection(this.name, this.kind, this);
    copy.#writtenKeys = new Set();
    copy.changedAt = this.changedAt;
    copy.earliestExpiresAt = this.earliestExpiresAt;
    return copy;
  }

  items(): Iterable<StoredEntry> {
    const { entries } = this;
    return entries instanceof KeyMap ? entries.capture() : [...entries.values()];
  }

  writeItem(writer: ByteWriter, { key, value, position, lifetime, usedAt }: StoredEntry): void {
    writeKey(writer, key);
    writer.latin1(value).varint(position);
    if (usedAt !== undefined) writer.u8(USED_TAG).varint(usedAt);
    writeLifetime(writer, lifetime);
  }

  readItem(reader: ByteReader, onTimed: (key: Key, subject: object) => void): StoredEntry {
    const key = readKey(reader);
    const value = reader.latin1(LIMITS.commandBytesMax);
    const position = reader.varint();
    const usedAt = reader.source[reader.position] === USED_TAG ? readUse(reader) : undefined;
    const lifetime = readLifetime(reader);
    const entry =
      usedAt === undefined ? { key, value, position, lifetime } : { key, value, position, lifetime, usedAt };
    this.entries.set(key, entry);
    this.#countEvictable(entry, 1);
    if (hasDeadline(entry)) this.#addDeadline(entry);
    this.recordDeadline(entry.lifetime);
    if (entry.lifetime !== undefined) onTimed(key, entry.lifetime);
    return entry;
  }

  bytesOf(entry: StoredEntry, version: number): number {
    return entryBytes(entry, version);
  }

  *content(): Generator<ContentItem, void, void> {
    for (const entry of this.entries.values()) yield this.#contentOf(entry);
  }

  contentAt(key: Key): ContentItem | undefined {
    const entry = this.kind === KIND.map || this.kind === KIND.set ? this.entries.get(key) : undefined;
    return entry && this.#contentOf(entry);
  }

  #contentOf({ key, value, position }: StoredEntry): ContentItem {
    if (this.kind === KIND.set) return { key, position };
    return { key: this.kind === KIND.map ? key : undefined, value, position };
  }
}
recognizeAcrossCopies("KeyedCollection", KeyedCollection);
