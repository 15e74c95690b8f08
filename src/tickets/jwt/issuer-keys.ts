import { TicketObjection } from "../../discovery/index.ts";
import { orAborted, type RunningEnv, tryWithin, withTimeout } from "../../env/index.ts";
import { type KeySet, keySetOf } from "./key-set.ts";
import { fetchKeys, findKeysUrl, type GetJson } from "./openid.ts";

/**
 * The timeout for both requests of a fetch, so that a new peer is admitted within five seconds of an unresponsive
 * issuer's recovery.
 */
const FETCH_MS_MAX = 2_500;
/** Tokens trigger at most one fetch per interval, whichever keys they name. */
const FETCH_INTERVAL_MS = 1_000;
/** Older keys are refetched on their next use, because the issuer may have withdrawn one. */
const KEYS_AGE_MS_MAX = 5 * 60_000;
/** A check waits this long for that fetch, then uses the old keys, so a new peer is validated within half a second. */
const REFRESH_WAIT_MS = 300;

/**
 * Fetches and caches the keys that one issuer publishes.
 *
 * At most one fetch is in flight, and at most one is queued. Only a response from the issuer replaces the keys, so they
 * survive an outage. Nothing runs between calls, so there is nothing to close.
 */
export class IssuerKeys {
  readonly #issuer: string;
  readonly #get: GetJson;
  #keys = keySetOf([]);
  #keysUrl: string | undefined;
  #fetchedMs = Number.NEGATIVE_INFINITY;
  /** When a token last caused a fetch. */
  #demandedMs = Number.NEGATIVE_INFINITY;
  /** The last fetch failed, so checks do not wait for the next one. */
  #isAway = false;
  #running: Promise<void> | undefined;
  #waiting: Promise<void> | undefined;

  constructor(issuer: string, get: GetJson) {
    this.#issuer = issuer;
    this.#get = get;
  }

  get keys(): KeySet {
    return this.#keys;
  }

  /**
   * Resolves once there are keys.
   *
   * @throws TicketObjection, undecided
   */
  async prepare(env: RunningEnv): Promise<void> {
    if (this.#keys.usable.length === 0) await this.#joinOrStartFetch(env);
    else this.#refreshIfStale(env);
  }

  /** Fetches the keys again if they are old. Returns a promise if that is worth a short wait. It never rejects. */
  refreshIfOld(env: RunningEnv): Promise<void> | undefined {
    this.#refreshIfStale(env);
    const running = this.#running;
    if (running === undefined || this.#isAway || env.clock.monotonicMs() - this.#fetchedMs < KEYS_AGE_MS_MAX)
      return undefined;
    return tryWithin(env, { timeoutMs: REFRESH_WAIT_MS }, (signal) => orAborted(running, signal)).catch(() => {});
  }

  #refreshIfStale(env: RunningEnv): void {
    const isDue = env.clock.monotonicMs() - this.#fetchedMs >= KEYS_AGE_MS_MAX && this.#msUntilFetchAllowed(env) <= 0;
    if (!isDue || this.#running !== undefined || this.#waiting !== undefined) return;
    this.#demandedMs = env.clock.monotonicMs();
    this.#keysUrl = undefined;
    // A failure leaves the old keys, and a later token tries again.
    this.#joinOrStartFetch(env).catch(() => {});
  }

  /**
   * Fetches the keys until they satisfy `isEnough`. Returns false if even a fetch that started after this call does
   * not.
   *
   * @throws TicketObjection, undecided
   */
  async fetchUntil(env: RunningEnv, isEnough: (keys: KeySet) => boolean): Promise<boolean> {
    if (this.#running !== undefined) {
      await this.#running;
      if (isEnough(this.#keys)) return true;
    }
    // Any fetch in flight now started after the one above finished.
    await (this.#running ?? this.#fetchThrottled(env));
    return isEnough(this.#keys);
  }

  #msUntilFetchAllowed(env: RunningEnv): number {
    return Math.min(this.#demandedMs + FETCH_INTERVAL_MS - env.clock.monotonicMs(), FETCH_INTERVAL_MS);
  }

  #fetchThrottled(env: RunningEnv): Promise<void> {
    if (this.#waiting !== undefined) return this.#waiting;
    const begin = (): Promise<void> => {
      this.#waiting = undefined;
      this.#demandedMs = env.clock.monotonicMs();
      return this.#joinOrStartFetch(env);
    };
    const pauseMs = this.#msUntilFetchAllowed(env);
    if (pauseMs <= 0) return begin();
    this.#waiting = new Promise<void>((resolve) => env.after(pauseMs, resolve)).then(begin);
    return this.#waiting;
  }

  #joinOrStartFetch(env: RunningEnv): Promise<void> {
    this.#running ??= this.#fetchAndStoreKeys(env).finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  async #fetchAndStoreKeys(env: RunningEnv): Promise<void> {
    const timedOut = `${this.#issuer} did not respond in time`;
    const late = new TicketObjection(timedOut);
    const get: GetJson = (url, signal) =>
      this.#get(url, signal, (state) => {
        late.message = `${timedOut}: ${state}`;
      });
    try {
      await withTimeout(env, { timeoutMs: FETCH_MS_MAX, reason: () => late }, async (signal) => {
        this.#keysUrl ??= await orAborted(findKeysUrl(this.#issuer, get, signal), signal);
        this.#keys = await orAborted(fetchKeys(this.#keysUrl, get, signal), signal);
      });
      this.#fetchedMs = env.clock.monotonicMs();
      this.#isAway = false;
      const { usable, skipped } = this.#keys;
      const why = skipped[0] === undefined ? "its JWKS is empty" : `the first one ${skipped[0].problem}`;
      if (usable.length === 0) throw new TicketObjection(`${this.#issuer} publishes no supported key: ${why}`);
    } catch (cause) {
      this.#isAway = true;
      // The keys may have moved. A server that is only slow keeps its URL, so the next fetch needs one request.
      if (cause !== late) this.#keysUrl = undefined;
      const reason = TicketObjection.is(cause) ? cause.message : `the keys of ${this.#issuer} cannot be fetched`;
      throw new TicketObjection(reason, { isUndecided: true, cause });
    }
  }
}
