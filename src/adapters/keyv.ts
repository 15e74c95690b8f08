import type { CacheItem, CollectionGroup } from "../collections/index.ts";
import { badOption, kindOf, type Options } from "../env/index.ts";
import { KeyvEntries } from "./keyv-entries.ts";
import { checkStoreOptions, type StoreOptions } from "./store-options.ts";

/** The options of `keyvStore`. */
export type KeyvOptions = StoreOptions &
  Options<{
    /**
     * Makes the store a cache of at most this many bytes per namespace. A write that needs room evicts the least
     * recently used entries. Default: nothing is evicted.
     *
     * Other collections then also evict entries as they grow. A write that still has no room removes the key's old
     * value. Existing entries stay evictable if you remove the option, so change the namespace too.
     */
    evictAboveBytes: number;
  }>;

/** The store that `keyvStore` returns. Only Keyv calls it. */
export interface KeyvStorage {
  /** Set by Keyv. Each namespace uses a separate collection. */
  namespace: string | undefined;
  /** Resolves with the value, or `undefined` on a miss. The value can be stale, unless `consistency` is `strong`. */
  get(key: string): Promise<unknown>;
  /** Like `get`, with one result for each key, in the same order. */
  getMany(keys: readonly string[]): Promise<unknown[]>;
  /** Resolves with whether `get` finds a value, so it can be stale too. */
  has(key: string): Promise<boolean>;
  /** Like `has`, with one result for each key, in the same order. */
  hasMany(keys: readonly string[]): Promise<boolean[]>;
  /**
   * Stores `value` under `key`. Await it before another write to the same key, or a `clear`, because they may otherwise
   * take effect in either order. Keys may have any length, and values up to 1 MiB. Writes queue up in each process, so
   * a burst does not crowd out other writes. Beyond 65,536 queued entries or 64 MiB, they fail with `overloaded`.
   */
  set(key: string, value: unknown, ttlMs?: number): Promise<boolean>;
  /**
   * Stores several entries. It is not atomic: it reports each entry, and Keyv emits the first error. As with `set`, an
   * entry may still be stored after `outcome-unknown`.
   */
  setMany(entries: readonly KeyvItem[]): Promise<boolean[]>;
  /** Deletes `key`, and resolves with whether it existed. */
  delete(key: string): Promise<boolean>;
  /** Deletes the keys, and resolves with whether all of them existed. Keyv 6 gets a result for each key instead. */
  deleteMany(keys: readonly string[]): Promise<boolean>;
  /** Deletes only the entries of this store's namespace, on all nodes. */
  clear(): Promise<void>;
  /** Yields `[key, value]` for each entry of this store's namespace. */
  iterator(): AsyncGenerator<[string, unknown], void, void>;
}

/** An entry in Keyv's format. `ttl` is in milliseconds. */
type KeyvItem = Readonly<{ key: string; value: unknown; ttl?: number | undefined }>;

const EVICT_BYTES_MIN = 1_024;

/**
 * Creates a store for Keyv 5 or 6, and for packages built on it, such as cache-manager: `new Keyv({ store })`. Each
 * `Keyv` needs a separate store, and those with the same namespace share their entries. Reads are `weak` by default.
 *
 * Nothing is evicted by default. Together, the stores of a group leave a quarter of its `maxBytes` free. Beyond that,
 * or without a quorum, a write resolves with `false` and Keyv emits `error`.
 *
 * @param group - keeps the entries in memory on every member
 * @param options - `name` defaults to `keyv`
 * @throws `bad-option`
 */
export function keyvStore(group: CollectionGroup, options: KeyvOptions = {}): KeyvStorage {
  checkStoreOptions(options, ["evictAboveBytes"]);
  const { evictAboveBytes: bytes, consistency = "weak" } = options;
  if (bytes !== undefined && !(Number.isSafeInteger(bytes) && bytes >= EVICT_BYTES_MIN)) {
    throw badOption("evictAboveBytes", `must be a number of bytes, at least ${EVICT_BYTES_MIN}, got ${kindOf(bytes)}`);
  }
  const own = { ...options, consistency };
  return new KeyvStore((namespace) => new KeyvEntries(group, namespace, own, bytes ?? 0));
}

/**
 * Keyv 6 inspects a store's methods. It leaves namespacing to a store that has all of these, and treats a store whose
 * methods are not async functions as a `Map`.
 */
class KeyvStore implements KeyvStorage {
  /** Keyv 5 offers `iterator` only if the URL names one of the databases that it knows. */
  readonly opts = { dialect: "mosaik", url: "mosaik:iterable-like-etcd" };
  readonly #open: (namespace: string | undefined) => KeyvEntries;
  readonly #errorListeners: ((error: unknown) => void)[] = [];
  #namespace: string | undefined;
  #entries: KeyvEntries;
  #isKeyv6 = false;

  constructor(open: (namespace: string | undefined) => KeyvEntries) {
    this.#open = open;
    this.#entries = open(undefined);
  }

  get namespace(): string | undefined {
    return this.#namespace;
  }
  set namespace(namespace: string | undefined) {
    this.#entries = this.#open(namespace);
    this.#namespace = namespace;
  }

  /**
   * Only Keyv 6 asks. Without capabilities it passes TTLs, as Keyv 5 does, but it expects a different result from
   * `deleteMany`.
   */
  get capabilities(): undefined {
    this.#isKeyv6 = true;
    return undefined;
  }

  /** Keyv subscribes to `error`, and passes it on. */
  on(event: string, listener: (error: unknown) => void): this {
    if (event === "error") this.#errorListeners.push(listener);
    return this;
  }

  async get(key: string): Promise<unknown> {
    return (await this.getMany([key]))[0];
  }

  async getMany(keys: readonly string[]): Promise<unknown[]> {
    return this.#runInOrder((entries) => entries.get(keys));
  }

  async has(key: string): Promise<boolean> {
    return (await this.get(key)) !== undefined;
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return (await this.getMany(keys)).map((value) => value !== undefined);
  }

  async set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    if (typeof ttlMs !== "number" || !(ttlMs <= 0))
      return (await this.setMany([{ key, value, ttl: ttlMs }])).every(Boolean);
    // The value has expired already, but it still replaces the previous one.
    this.#resultsPerEntry(await this.#entries.delete([key]));
    return true;
  }

  async setMany(entries: readonly KeyvItem[]): Promise<boolean[]> {
    return this.#resultsPerEntry(await this.#entries.set(entries.map(itemOf)));
  }

  async delete(key: string): Promise<boolean> {
    return this.#resultsPerEntry(await this.#runInOrder((entries) => entries.delete([key]))).every(Boolean);
  }

  async deleteMany(keys: readonly string[]): Promise<boolean> {
    const results = this.#resultsPerEntry(await this.#runInOrder((entries) => entries.delete(keys)));
    return this.#isKeyv6 ? (results as unknown as boolean) : results.every(Boolean);
  }

  async clear(): Promise<void> {
    await this.#runInOrder((entries) => entries.clear());
  }

  async *iterator(): AsyncGenerator<[string, unknown], void, void> {
    yield* await this.#runInOrder((entries) => entries.all());
  }

  /**
   * Keyv awaits its serializer before it calls `set`. Other calls wait one microtask too, so that they do not overtake
   * it.
   */
  async #runInOrder<T>(call: (entries: KeyvEntries) => T): Promise<Awaited<T>> {
    const entries = this.#entries;
    await undefined;
    return await call(entries);
  }

  /**
   * Keyv reports `false` for every entry of a call that throws, so a call that partly succeeded emits its error
   * instead.
   */
  #resultsPerEntry(outcomes: readonly PromiseSettledResult<boolean>[]): boolean[] {
    const failure = outcomes.find((outcome) => outcome.status === "rejected");
    if (failure !== undefined) {
      if (outcomes.every(({ status }) => status === "rejected")) throw failure.reason;
      for (const listener of this.#errorListeners) listener(failure.reason);
    }
    return outcomes.map((outcome) => outcome.status === "fulfilled" && outcome.value);
  }
}

function itemOf({ key, value, ttl }: KeyvItem): CacheItem {
  // The writer rejects a TTL of any other type.
  if (typeof ttl !== "number") return { key, value, ttlMs: ttl ?? undefined };
  return { key, value, ttlMs: ttl >= Number.MAX_SAFE_INTEGER ? undefined : Math.max(1, ttl) };
}
