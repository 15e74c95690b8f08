import type { CollectionGroup } from "../collections/index.ts";
import { HitCounters, type HitWindow } from "./hit-counters.ts";
import type { StoreOptions } from "./store-options.ts";

type Done = (error: Error | null, result?: { current: number; ttl: number }) => void;

/** An instance of the class that `fastifyRateLimitStore` returns. Only `@fastify/rate-limit` calls it. */
export interface FastifyLimitStorage {
  /** Counts a hit, and passes `done` the total of all nodes and the milliseconds left in the window. */
  incr(key: string, done: Done, windowMs: number, max: number): void;
  /** Passes `done` the key's current window without counting a hit, or zeros if it has none. */
  read(key: string, done: Done): void;
  /** Undoes a hit if the current window has one, and then reports like `read`. */
  decr(key: string, done: Done): void;
  /** Returns the store for a route or limiter with its own settings, whose hits are counted separately. */
  child(settings: object): FastifyLimitStorage;
}

/** The plugin's settings, merged with those of a route. */
type Settings = Readonly<{
  continueExceeding?: boolean;
  exponentialBackoff?: boolean;
  max?: unknown;
  timeWindow?: unknown;
  routeInfo?: Readonly<{ method?: string | readonly string[]; url?: string }>;
}>;

/** Over a century, and still a valid lifetime. */
const BACKOFF_MS_MAX = 2 ** 42;

/**
 * Creates a store class for `@fastify/rate-limit`: `app.register(rateLimit, { store, max })`. Counts, `ban`,
 * `continueExceeding` and `exponentialBackoff` work across all nodes. Each route with its own limit is counted
 * separately. Limiters from `createRateLimit` or `rateLimit` share their counts if they have
 * the same `max` and `timeWindow`.
 *
 * Without a quorum, a request fails after `timeoutMs`, unless the plugin's `skipOnError` lets it through.
 *
 * @param options - `name` identifies the limit on all nodes, so give each registration its own
 * @throws `bad-option`
 */
export function fastifyRateLimitStore(
  group: CollectionGroup,
  options: StoreOptions & { readonly name: string },
): new (
  settings: object,
) => FastifyLimitStorage {
  const counters = new HitCounters(group, options);
  return class extends FastifyLimitStore {
    constructor(settings?: Settings) {
      super(counters, settings);
    }
  };
}

class FastifyLimitStore implements FastifyLimitStorage {
  readonly #counters: HitCounters;
  readonly #settings: Settings;
  readonly #prefix: string;

  constructor(counters: HitCounters, settings: Settings = {}) {
    this.#counters = counters;
    this.#settings = settings;
    this.#prefix = JSON.stringify(scopeOf(settings));
  }

  incr(key: string, done: Done, windowMs: number, max: number): void {
    const { timeWindow, max: fixedMax } = this.#settings;
    // Before version 10, the plugin passes `max` and `ban` instead, and its window is always a number.
    const isOld = typeof timeWindow === "number" && timeWindow !== windowMs;
    const limit = typeof fixedMax === "number" ? fixedMax : isOld ? windowMs : max;
    answer(this.#countHit(this.#prefix + key, isOld ? timeWindow : windowMs, limit), done);
  }

  read(key: string, done: Done): void {
    answer(this.#counters.read(this.#prefix + key), done);
  }

  decr(key: string, done: Done): void {
    const scoped = this.#prefix + key;
    const refunded = this.#counters.refund(scoped).then(() => this.#counters.read(scoped));
    answer(refunded, done);
  }

  child(settings: object): FastifyLimitStorage {
    return new FastifyLimitStore(this.#counters, settings);
  }

  async #countHit(key: string, windowMs: number, max: number): Promise<HitWindow> {
    const { continueExceeding, exponentialBackoff } = this.#settings;
    const window = await this.#counters.hit(key, windowMs);
    const { hits } = window;
    if (hits <= max || !(continueExceeding || exponentialBackoff)) return window;
    const doublings = continueExceeding ? 0 : Math.min(hits - max - 1, 64);
    const leftMs = Math.min(windowMs * 2 ** doublings, BACKOFF_MS_MAX);
    await this.#counters.extend(key, leftMs);
    return { hits, leftMs };
  }
}

/**
 * Identifies a limit in the same way on every node. One from `createRateLimit` or `rateLimit` has no route, so its
 * numbers have to do.
 */
function scopeOf({ routeInfo, max, timeWindow }: Settings): readonly unknown[] {
  if (routeInfo === undefined) return [];
  return routeInfo.url === undefined ? [max, timeWindow] : [routeInfo.method, routeInfo.url];
}

function answer(work: Promise<HitWindow | undefined>, done: Done): void {
  work.then((window) => done(null, { current: window?.hits ?? 0, ttl: window?.leftMs ?? 0 }), done);
}
