import { type CollectionGroup, defineMap, type ReplicatedMap } from "../collections/index.ts";
import { checkStoreOptions, readFrom, type StoreOptions } from "./options.ts";

type Hits = Readonly<{ totalHits: number; resetTime: Date | undefined }>;

/** The store that `rateLimitStore` returns. Only express-rate-limit calls it. */
export interface LimitStorage {
  /** Lets express-rate-limit distinguish several limits that apply to one request. */
  readonly prefix: string;
  readonly localKeys: false;
  init(options: { readonly windowMs: number }): void;
  get(key: string): Promise<Hits | undefined>;
  increment(key: string): Promise<Hits>;
  decrement(key: string): Promise<void>;
  resetKey(key: string): Promise<void>;
  resetAll(): Promise<void>;
}

/**
 * Creates a store for express-rate-limit that counts requests across all nodes: `rateLimit({ store, limit })`.
 *
 * Each limit needs a separate store with a unique `name`. Without a quorum, a request fails after `timeoutMs`, unless
 * express-rate-limit's `passOnStoreError` option lets it through.
 *
 * @param options - `name` defaults to `rate-limit`
 * @throws `bad-option`
 */
export function rateLimitStore(group: CollectionGroup, options: StoreOptions = {}): LimitStorage {
  checkStoreOptions(options);
  return new RateLimitStore(group, { ...options, consistency: options.consistency ?? "weak" });
}

class RateLimitStore implements LimitStorage {
  readonly prefix: string;
  readonly localKeys = false;
  readonly #group: CollectionGroup;
  readonly #options: StoreOptions;
  readonly #counts: ReplicatedMap<string, number>;
  #windowMs = 60_000;

  constructor(group: CollectionGroup, options: StoreOptions) {
    const { name = "rate-limit" } = options;
    this.prefix = `${name}:`;
    this.#group = group;
    this.#options = options;
    this.#counts = group.collection(defineMap<string, number>(name));
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs;
  }

  get(key: string): Promise<Hits | undefined> {
    return readFrom(this.#group, this.#options, () => {
      const entry = this.#counts.entry(key);
      return entry && { totalHits: entry.value, resetTime: this.#endOf(key) };
    });
  }

  /** The window starts with the first request, and later requests do not extend it. */
  async increment(key: string): Promise<Hits> {
    const { timeoutMs } = this.#options;
    const { result: totalHits } = await this.#counts.increment(key, 1, { ttlMs: this.#windowMs, timeoutMs });
    return { totalHits, resetTime: this.#endOf(key) };
  }

  /** Undoes a hit that should not count. A missing key is not recreated, because its window has expired. */
  async decrement(key: string): Promise<void> {
    const { timeoutMs } = this.#options;
    await this.#counts.update(key, (hits) => (hits === undefined ? undefined : Math.max(0, hits - 1)), { timeoutMs });
  }

  async resetKey(key: string): Promise<void> {
    const { timeoutMs } = this.#options;
    await this.#counts.delete(key, { timeoutMs });
  }

  async resetAll(): Promise<void> {
    const { timeoutMs } = this.#options;
    await this.#counts.clear({ timeoutMs });
  }

  #endOf(key: string): Date {
    return new Date(Date.now() + (this.#counts.entry(key)?.expiresInMs ?? this.#windowMs));
  }
}
