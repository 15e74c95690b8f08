import { checkFields, type Subscription } from "../../env/index.ts";
import { type CollectionDefinition, defineCollection, ON_WRITES } from "../definition.ts";
import type { Key } from "../keys.ts";
import type { Access } from "../member/access-types.ts";
import { NO_OPTIONS } from "../member/write-helpers.ts";
import { allWritesOf, remoteCallsOf } from "../methods.ts";
import type {
  KeyOptions,
  LeaseOptions,
  Lifetime,
  PrefixOption,
  ValueOptions,
  WatchOptions,
  WriteOptions,
  Written,
} from "../options.ts";
import { writeMethods } from "../read-only.ts";
import { KIND } from "../state/index.ts";
import type { DELETE, Updated } from "../update-result.ts";
import { Values } from "../values.ts";
import { Entries, entryPage } from "./entries.ts";
import { checkReadOptions } from "./read-options.ts";
import type { MapPage, ScanOptions } from "./scan.ts";
import { firstOf, showContents } from "./show.ts";
import type { Synced, SyncedOption } from "./synced.ts";

/** An entry of a map or a cell. */
export type MapEntry<Value> = {
  readonly value: Value;
  /** The position of its last write. Pass it as `ifPosition` for a compare-and-set. */
  readonly position: number;
  /** Its remaining lifetime, or undefined if it has no end. */
  readonly expiresInMs: number | undefined;
};

/**
 * A key that was written or deleted. For a `delete`, `value` is the previous value, or undefined if the watcher is so
 * far behind that the value was dropped. `isAfterGap` marks the first event after changes were merged or dropped.
 *
 * Toward a watcher's 32 MiB, each change counts as its key and value plus 200 bytes. After a gap, a `delete` can be for
 * a key that the watcher never saw. Beyond 32 MiB of waiting deletions, further ones have no `value`. After a snapshot,
 * `isExpired` is false.
 */
export type MapChange<Key, Value> = Readonly<
  { key: Key; value: Value; position: number; isAfterGap?: true } & (
    | { type: "set" }
    | { type: "delete"; isExpired: boolean }
  )
>;

/**
 * A map that is replicated to every member and iterates in insertion order. Reads return copies, which you may modify.
 *
 * A node sorts the keys on its first `scan` and keeps that index, so later pages are fast.
 */
export interface ReplicatedMap<Key, Value, In = Value> extends ReadonlyMap<Key, Value> {
  /**
   * The number of entries. Can be stale on a member, even on the leader, unless you await `group.sync()` first. A
   * client reads strongly by default.
   */
  readonly size: number;
  /**
   * Returns a copy of the value, or `undefined` if the key is absent. Can be stale on a member, even on the leader,
   * unless you await `group.sync()` first. A client reads strongly by default.
   *
   * @example
   * await shop.sync(); // only if you need the latest writes of other nodes
   * const left = stock.get("tea") ?? 0;
   *
   * @throws `not-ready` on a member that has not been online yet
   */
  get(key: Key): Value | undefined;
  /**
   * Returns whether the key exists. Can be stale on a member, even on the leader, unless you await `group.sync()`
   * first. A client reads strongly by default.
   *
   * @throws `not-ready` on a member that has not been online yet
   */
  has(key: Key): boolean;
  /**
   * Calls `each` with a copy of every value, in insertion order. Can be stale, even on the leader, unless you await
   * `group.sync()` first.
   */
  forEach(each: (value: Value, key: Key, map: ReadonlyMap<Key, Value>) => void, thisArg?: unknown): void;
  /**
   * Returns the value with its `position` and remaining lifetime, or `undefined` if the key is absent. Can be stale on
   * a member, even on the leader, unless you await `group.sync()` first. A client reads strongly by default.
   *
   * @throws `not-ready` on a member that has not been online yet
   */
  entry(key: Key): MapEntry<Value> | undefined;
  /**
   * Yields the keys in insertion order from this member's copy, which can be stale. Visits all keys even with a
   * `prefix`, so use `scan` on a large map.
   */
  keys(options?: PrefixOption): ReturnType<ReadonlyMap<Key, Value>["keys"]>;
  /**
   * Yields the values in insertion order from this member's copy, which can be stale. Copies each value, and visits all
   * keys even with a `prefix`, so use `scan` on a large map.
   */
  values(options?: PrefixOption): ReturnType<ReadonlyMap<Key, Value>["values"]>;
  /**
   * Yields `[key, value]` in insertion order from this member's copy, which can be stale. Copies each value, and visits
   * all keys even with a `prefix`, so use `scan` on a large map.
   */
  entries(options?: PrefixOption): ReturnType<ReadonlyMap<Key, Value>["entries"]>;
  /**
   * Returns one page of entries. A page can be empty even if more follow, so continue until there is no `cursor`. Pages
   * are in the order of the keys, and together yield every key that exists throughout exactly once.
   */
  scan(options?: ScanOptions): MapPage<Key, Value>;
  /**
   * Stores `value` under `key`. Removes the key's expiry, unless you pass a new one. Resolves with
   * `{ position, result }`, which is always truthy: `result` is `false` if `ifPosition` did not hold. Calls
   * apply in order even if you do not await them.
   *
   * @example
   * await stock.set("tea", 3);
   * await stock.set("cake", 8, { ttlMs: 60_000 }); // expires in a minute
   */
  set(key: Key, value: In, options?: WriteOptions & Lifetime): Written;
  /**
   * Writes entries in order and in batches, so the source may be endless. It is not atomic: for that, use a
   * `transaction`.
   *
   * A batch has up to 4,096 items or 256 KiB. If the call fails after a batch was applied, the error's `outcome` is
   * `"unknown"`, and `details.applied` is the number of items that are known to be written.
   */
  setMany(
    entries: Iterable<readonly [Key, In]> | AsyncIterable<readonly [Key, In]>,
    options?: LeaseOptions & Lifetime,
  ): Written<void>;
  /**
   * Deletes `key`. Resolves with `{ position, result }`, which is always truthy. `result` is `false` if the key was
   * absent, or if `ifPosition` did not hold.
   */
  delete(key: Key, options?: WriteOptions): Written;
  /**
   * Deletes the keys in batches, like `setMany`. It is not atomic, except in a transaction. The result is how many of
   * the keys existed.
   */
  deleteMany(keys: Iterable<Key> | AsyncIterable<Key>, options?: LeaseOptions): Written<number>;
  /**
   * Atomically deletes all keys, or those with a `prefix`. Blocks every member while it deletes, so remove more than
   * about 20,000 keys of a prefix with `deleteMany`. A member finds them in the index of `scan`, which each call builds
   * a little further, and until then visits all keys.
   *
   * @throws `bad-option` if `prefix` is present, but empty or undefined
   */
  clear(options?: LeaseOptions & PrefixOption): Written<void>;
  /**
   * Atomically replaces the value with what `next` returns, and `DELETE` deletes the key. `next` runs again after a
   * conflict, so it must have no side effects. Callers are queued, so none starves. The result is the new value. The
   * entry keeps its lifetime unless `options` sets a new one. It also keeps a field that the schema strips from the
   * stored value too, if `next` returns it unchanged.
   *
   * @example
   * const { result: left } = await stock.update("tea", (count = 0) => Math.max(0, count - 1));
   *
   * @throws `lease-lost` or `condition-failed` if the `lease` or `ifPosition` condition failed; `bad-option` if `next`
   * returns nothing for an existing key. Nothing is changed
   */
  update<Result extends In | typeof DELETE>(
    key: Key,
    next: (now: Value | undefined) => Result,
    options?: WriteOptions & Lifetime,
  ): Written<Updated<Result>>;
  /**
   * Adds `by` to the number at `key` atomically, however many callers compete. The result is the sum, or `NaN` if
   * `ifPosition` did not hold. An absent key counts as 0, and a lifetime applies only when the key is created.
   *
   * @example
   * const { result: total } = await stock.increment("tea", 10);
   *
   * @throws `bad-option` if the value is not a number, or the sum is outside the safe integer range;
   * `schema-rejected` if the schema forbids the sum
   */
  increment(
    this: ReplicatedMap<Key, number>,
    key: Key,
    by?: number,
    options?: WriteOptions & Lifetime,
  ): Written<number>;
  /**
   * Changes only the lifetime of an entry: the position stays the same, `watch` emits no event, and transactions that
   * read the entry do not conflict. So if two transactions both read `expiresInMs` and extend it, the last one wins:
   * use `set` if both must count. The result is `false` if the key does not exist.
   */
  touch(key: Key, lifetime: WriteOptions & Lifetime): Written;
  /** Like a plain `watch`, and marks the end of the initial entries. */
  watch(options: WatchOptions<Key> & PrefixOption & SyncedOption): Subscription<MapChange<Key, Value> | Synced>;
  /**
   * Subscribes to changes of the map. Yields only later changes, unless you pass `initial: true`. Applying them in
   * order always yields the current state. A watcher that falls far behind may skip changes, and its next event then
   * has `isAfterGap`.
   *
   * @example
   * for await (const change of stock.watch({ initial: true })) console.log(change.type, change.key);
   */
  watch(options?: WatchOptions<Key> & PrefixOption): Subscription<MapChange<Key, Value>>;
}

/**
 * Defines a replicated map. Reads come from local memory, and writes resolve once a majority has them. Pass the key and
 * value types as type arguments, or let TypeScript infer them from `keys` and `schema`.
 *
 * @example
 * const stock = shop.collection(defineMap<string, number>("stock"));
 * await stock.set("tea", 3);
 * stock.get("tea"); // 3
 *
 * @throws `bad-option`
 */
export function defineMap<KeyType extends Key = string, Value = unknown, In = Value>(
  name: string,
  options: KeyOptions<KeyType> & ValueOptions<Value, In> = {},
): CollectionDefinition<ReplicatedMap<KeyType, Value, In>> {
  checkFields(options, "options", ["keys", "schema", "codec"], ON_WRITES);
  const values = new Values(name, options.schema, options.codec);
  const parts = { name, kind: KIND.map, keys: options.keys, values };
  return defineCollection(name, {
    kind: KIND.map,
    options,
    writes: WRITES,
    remote: {
      ...remoteCallsOf("map"),
      pages: {
        keys: entryPage(parts, ({ key }) => key),
        values: entryPage(parts, ({ value }) => values.decode(value)),
        entries: entryPage(parts, ({ key, value }) => [key, values.decode(value)]),
      },
      watch: "entries",
    },
    hasCodec: options.codec !== undefined,
    view: (access): ReplicatedMap<KeyType, Value, In> => new MapView(access, new Entries(access, parts), values),
  });
}

const WRITES = writeMethods<ReplicatedMap<Key, unknown>>(allWritesOf("map"));

class MapView<K extends Key, V, In> implements ReplicatedMap<K, V, In> {
  readonly #access: Access;
  readonly #entries: Entries<K, V, In>;
  readonly #values: Values<V, In>;

  constructor(access: Access, entries: Entries<K, V, In>, values: Values<V, In>) {
    this.#access = access;
    this.#entries = entries;
    this.#values = values;
    showContents(this, access, () => ({ map: entries.name, size: this.size, first: new Map(firstOf(this)) }));
  }

  get size(): number {
    return this.#entries.size;
  }
  get [Symbol.toStringTag](): string {
    return "ReplicatedMap";
  }

  get(key: K, options?: unknown): V | undefined {
    checkReadOptions("get", options);
    const stored = this.#entries.get(key);
    return stored && this.#values.decode(stored.value);
  }

  has(key: K, options?: unknown): boolean {
    checkReadOptions("has", options);
    return this.#entries.get(key) !== undefined;
  }

  entry(key: K, options?: unknown): MapEntry<V> | undefined {
    checkReadOptions("entry", options);
    const stored = this.#entries.get(key);
    if (stored === undefined) return undefined;
    const { value, position, lifetime } = stored;
    return { value: this.#values.decode(value), position, expiresInMs: this.#access.leftMs(lifetime) };
  }

  scan(options: ScanOptions = {}): MapPage<K, V> {
    const { found, ...rest } = this.#entries.scan(options);
    return { entries: found.map(({ key, value }) => [key as K, this.#values.decode(value)]), ...rest };
  }

  keys(options?: PrefixOption): MapIterator<K> {
    return this.#entries.all("keys", options, ({ key }) => key as K);
  }

  values(options?: PrefixOption): MapIterator<V> {
    return this.#entries.all("values", options, ({ value }) => this.#values.decode(value));
  }

  entries(options?: PrefixOption): MapIterator<[K, V]> {
    return this.#entries.all("entries", options, ({ key, value }) => [key as K, this.#values.decode(value)]);
  }

  [Symbol.iterator](): MapIterator<[K, V]> {
    return this.entries();
  }

  forEach(each: (value: V, key: K, map: ReadonlyMap<K, V>) => void, thisArg?: unknown): void {
    for (const [key, value] of this.entries()) each.call(thisArg, value, key, this);
  }

  set(key: K, value: In, options: WriteOptions & Lifetime = NO_OPTIONS): Written {
    return this.#entries.put(key, value, options);
  }

  setMany(
    entries: Iterable<readonly [K, In]> | AsyncIterable<readonly [K, In]>,
    options: LeaseOptions & Lifetime = NO_OPTIONS,
  ): Written<void> {
    return this.#entries.putMany(entries, options, (entry) => entry);
  }

  delete(key: K, options: WriteOptions = NO_OPTIONS): Written {
    return this.#entries.delete(key, options);
  }

  deleteMany(keys: Iterable<K> | AsyncIterable<K>, options: LeaseOptions = NO_OPTIONS): Written<number> {
    return this.#entries.deleteMany(keys, options);
  }

  clear(options: LeaseOptions & PrefixOption = NO_OPTIONS): Written<void> {
    return this.#entries.clear(options);
  }

  update<R extends In | typeof DELETE>(
    key: K,
    next: (now: V | undefined) => R,
    options: WriteOptions & Lifetime = NO_OPTIONS,
  ): Written<Updated<R>> {
    return this.#entries.update(key, next, options);
  }

  increment(key: K, by = 1, options: WriteOptions & Lifetime = NO_OPTIONS): Written<number> {
    return this.#entries.add(key, by, options);
  }

  touch(key: K, lifetime: WriteOptions & Lifetime): Written {
    return this.#entries.touch(key, lifetime);
  }

  watch(options: WatchOptions<K> & PrefixOption = {}): Subscription<MapChange<K, V>> {
    return this.#entries.watch(options, ({ key, position, before, after, isExpired }, mark) => {
      const common = { key: key as K, position, ...mark };
      if (after !== undefined) return { ...common, type: "set", value: this.#values.decode(after.value) };
      const value = (before && this.#values.decode(before.value)) as V;
      return { ...common, type: "delete", value, isExpired };
    });
  }
}
