import { type CollectionGroup, defineMap, type ReplicatedMap } from "../collections/index.ts";
import { checkStoreOptions, readFrom, type StoreOptions } from "./options.ts";

/** The store that `keyvStore` returns. Only Keyv calls it. */
export interface KeyvStorage {
  /** Set by Keyv. Each namespace uses a separate collection. */
  namespace: string | undefined;
  get(key: string): Promise<unknown>;
  getMany(keys: readonly string[]): Promise<unknown[]>;
  has(key: string): Promise<boolean>;
  hasMany(keys: readonly string[]): Promise<boolean[]>;
  set(key: string, value: unknown, ttlMs?: number): Promise<boolean>;
  setMany(entries: readonly KeyvItem[]): Promise<boolean[]>;
  delete(key: string): Promise<boolean>;
  deleteMany(keys: readonly string[]): Promise<boolean>;
  clear(): Promise<void>;
}

/** An entry in Keyv's format. `ttl` is in milliseconds. */
type KeyvItem = Readonly<{ key: string; value: unknown; ttl?: number | undefined }>;

/**
 * Creates a store for Keyv 5 or 6, and for packages built on Keyv, such as cache-manager: `new Keyv({ store })`.
 *
 * Each `Keyv` needs a separate store. Stores with the same namespace share their entries. Reads are `weak` by default.
 * Without a quorum, `set` and `delete` resolve with `false` and Keyv emits `error`.
 *
 * @param group - keeps the entries in memory on every member
 * @param options - `name` defaults to `keyv`
 * @throws `bad-option`
 */
export function keyvStore(group: CollectionGroup, options: StoreOptions = {}): KeyvStorage {
  checkStoreOptions(options);
  return new KeyvStore(group, { ...options, consistency: options.consistency ?? "weak" });
}

/**
 * Keyv 6 inspects a store's methods. It leaves namespacing to a store that has all of these, and treats a store whose
 * methods are not async functions as a `Map`.
 */
class KeyvStore implements KeyvStorage {
  readonly #group: CollectionGroup;
  readonly #options: StoreOptions;
  #namespace: string | undefined;
  #entries: ReplicatedMap<string, unknown>;

  constructor(group: CollectionGroup, options: StoreOptions) {
    this.#group = group;
    this.#options = options;
    this.#entries = this.#open();
  }

  get namespace(): string | undefined {
    return this.#namespace;
  }
  set namespace(namespace: string | undefined) {
    this.#namespace = namespace;
    this.#entries = this.#open();
  }

  async get(key: string): Promise<unknown> {
    return readFrom(this.#group, this.#options, () => this.#entries.get(key));
  }

  async getMany(keys: readonly string[]): Promise<unknown[]> {
    return readFrom(this.#group, this.#options, () => keys.map((key) => this.#entries.get(key)));
  }

  async has(key: string): Promise<boolean> {
    return readFrom(this.#group, this.#options, () => this.#entries.has(key));
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return readFrom(this.#group, this.#options, () => keys.map((key) => this.#entries.has(key)));
  }

  async set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    // The TTL may have expired while Keyv was encoding the value.
    if (ttlMs !== undefined && ttlMs <= 0) return this.delete(key);
    const { timeoutMs } = this.#options;
    return (await this.#entries.set(key, value, { ttlMs, timeoutMs })).result;
  }

  async setMany(entries: readonly KeyvItem[]): Promise<boolean[]> {
    return Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  async delete(key: string): Promise<boolean> {
    const { timeoutMs } = this.#options;
    return (await this.#entries.delete(key, { timeoutMs })).result;
  }

  async deleteMany(keys: readonly string[]): Promise<boolean> {
    return (await Promise.all(keys.map((key) => this.delete(key)))).every(Boolean);
  }

  async clear(): Promise<void> {
    const { timeoutMs } = this.#options;
    await this.#entries.clear({ timeoutMs });
  }

  #open(): ReplicatedMap<string, unknown> {
    const { name = "keyv" } = this.#options;
    return this.#group.collection(defineMap(this.#namespace ? `${name}/${this.#namespace}` : name));
  }
}
