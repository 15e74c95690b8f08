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
  WatchOptions,
  WriteOptions,
  Written,
} from "../options.ts";
import { writeMethods } from "../read-only.ts";
import { KIND } from "../state/index.ts";
import { Values } from "../values.ts";
import { Entries, entryPage } from "./entries.ts";
import { checkReadOptions } from "./read-options.ts";
import type { ScanOptions, SetPage } from "./scan.ts";
import { firstOf, showContents } from "./show.ts";
import type { Synced, SyncedOption } from "./synced.ts";

/**
 * A key that was added to a set or removed from it. `isAfterGap` marks the first event after changes were merged or
 * dropped.
 */
export type SetChange<Key> = Readonly<
  { key: Key; position: number; isAfterGap?: true } & ({ type: "add" } | { type: "delete"; isExpired: boolean })
>;

/**
 * A set that is replicated to every member and iterates in insertion order. You can pass it to native `Set` methods
 * such as `isSubsetOf`.
 */
export interface ReplicatedSet<Key> extends Iterable<Key> {
  /**
   * The number of keys. Can be stale on a member, even on the leader, unless you await `group.sync()` first. A client
   * reads strongly by default.
   */
  readonly size: number;
  /**
   * Returns whether the key exists. Can be stale on a member, even on the leader, unless you await `group.sync()`
   * first. A client reads strongly by default.
   *
   * @throws `not-ready` on a member that has not been online yet
   */
  has(key: Key): boolean;
  /**
   * Yields the keys in insertion order from this member's copy, which can be stale. Visits all keys even with a
   * `prefix`, so use `scan` on a large set.
   */
  keys(options?: PrefixOption): IterableIterator<Key>;
  /**
   * Returns one page of keys. A page can be empty even if more follow, so continue until there is no `cursor`. Pages
   * are in the order of the keys, and together yield every key that exists throughout exactly once.
   */
  scan(options?: ScanOptions): SetPage<Key>;
  /**
   * Adds `key` to the set. Adding an existing key replaces its lifetime, or makes it permanent if you pass none. The
   * result is then `false`, and as with a map's `touch`, transactions that read the key do not conflict.
   */
  add(key: Key, options?: WriteOptions & Lifetime): Written;
  /**
   * Adds keys in order and in batches, so the source may be endless. It is not atomic: for that, use a `transaction`.
   */
  addMany(keys: Iterable<Key> | AsyncIterable<Key>, options?: LeaseOptions & Lifetime): Written<void>;
  /**
   * Deletes `key`. Resolves with `{ position, result }`, which is always truthy. `result` is `false` if the key was
   * absent, or if `ifPosition` did not hold.
   */
  delete(key: Key, options?: WriteOptions): Written;
  /**
   * Deletes the keys in batches, like `addMany`. It is not atomic, except in a transaction. The result is how many of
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
  /** Like a plain `watch`, and marks the end of the initial keys. */
  watch(options: WatchOptions<Key> & PrefixOption & SyncedOption): Subscription<SetChange<Key> | Synced>;
  /**
   * Subscribes to changes of the set. Yields only later changes, unless you pass `initial: true`. Applying them in
   * order always yields the current state. A slow reader may get a gap, as with a map.
   */
  watch(options?: WatchOptions<Key> & PrefixOption): Subscription<SetChange<Key>>;
}

/**
 * Defines a replicated set. Reads come from local memory, and writes resolve once a majority has them.
 *
 * @example
 * const banned = shop.collection(defineSet("banned"));
 * await banned.add("eve");
 * banned.has("eve"); // true
 *
 * @throws `bad-option`
 */
export function defineSet<KeyType extends Key = string>(
  name: string,
  options: KeyOptions<KeyType> = {},
): CollectionDefinition<ReplicatedSet<KeyType>> {
  checkFields(options, "options", ["keys"], ON_WRITES);
  const parts = {
    name,
    kind: KIND.set,
    keys: options.keys,
    values: new Values<null, null>(name, undefined, undefined),
  };
  return defineCollection(name, {
    kind: KIND.set,
    options,
    writes: WRITES,
    remote: {
      ...remoteCallsOf("set"),
      pages: { keys: entryPage(parts, ({ key }) => key) },
      watch: "entries",
    },
    view: (access) => new SetView(access, new Entries(access, parts)),
  });
}

const WRITES = writeMethods<ReplicatedSet<Key>>(allWritesOf("set"));

class SetView<K extends Key> implements ReplicatedSet<K> {
  readonly #entries: Entries<K, null, null>;

  constructor(access: Access, entries: Entries<K, null, null>) {
    this.#entries = entries;
    showContents(this, access, () => ({ set: entries.name, size: this.size, first: firstOf(this) }));
  }

  get size(): number {
    return this.#entries.size;
  }

  has(key: K, options?: unknown): boolean {
    checkReadOptions("has", options);
    return this.#entries.get(key) !== undefined;
  }

  scan(options: ScanOptions = {}): SetPage<K> {
    const { found, ...rest } = this.#entries.scan(options);
    return { keys: found.map(({ key }) => key as K), ...rest };
  }

  keys(options?: PrefixOption): Generator<K, undefined, unknown> {
    return this.#entries.all("keys", options, ({ key }) => key as K);
  }

  [Symbol.iterator](): Iterator<K> {
    return this.keys();
  }

  add(key: K, options: WriteOptions & Lifetime = NO_OPTIONS): Written {
    return this.#entries.put(key, null, options);
  }

  addMany(keys: Iterable<K> | AsyncIterable<K>, options: LeaseOptions & Lifetime = NO_OPTIONS): Written<void> {
    return this.#entries.putMany(keys, options, (key) => [key, null]);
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

  watch(options: WatchOptions<K> & PrefixOption = {}): Subscription<SetChange<K>> {
    return this.#entries.watch(options, ({ key, position, after, isExpired }, mark) => {
      const common = { key: key as K, position, ...mark };
      return after === undefined ? { ...common, type: "delete", isExpired } : { ...common, type: "add" };
    });
  }
}
