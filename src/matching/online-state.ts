import { fits, type Peer, type PeerCount } from "../discovery/index.ts";
import { bindContext, type Conditions, ConditionWaits, type Env, LIMITS, tryWithin, type Wait } from "../env/index.ts";
import { checkPeerCount } from "./options.ts";

export interface OnlineStateOptions {
  /** Names the owner in messages, such as "the producer of `orders`". */
  readonly whose: string;
  readonly onlineWhen: PeerCount;
  readonly connected: () => Iterable<{ readonly peer: Peer }>;
  /** Starts to measure the round trips to connected peers. The returned function stops it. */
  readonly measure: () => () => void;
  /**
   * If set, the first `subscribed` without a rule also waits a limited time for the known peers that are still
   * connecting.
   */
  readonly known?: { readonly timers: Pick<Env, "after">; readonly areConnecting: () => boolean };
}

/**
 * Tracks whether a producer, consumer or service client is online, which depends on the connected peers. Calls of
 * `when` wait here.
 */
export class OnlineState {
  readonly #options: OnlineStateOptions;
  readonly #waits: ConditionWaits;
  readonly #endMeasuring: () => void;
  /** Calls `onlineWhen.where` in the async context of the call that passed it. */
  readonly #checkOnlineRule = bindContext(() => this.#meetsOnlineRule());
  #isOnline = false;
  #isClosed = false;
  #isNew = true;

  constructor(options: OnlineStateOptions) {
    this.#options = options;
    this.#waits = new ConditionWaits(options.whose);
    this.#endMeasuring = this.#measureRoundTripsFor(options.onlineWhen);
    this.#isOnline = this.#meetsOnlineRule();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }
  get isOnline(): boolean {
    return this.#isOnline;
  }

  /** Call it when a peer connected, left or changed. */
  update(): void {
    this.#isOnline = !this.#isClosed && this.#checkOnlineRule();
    this.#waits.notify();
  }

  /** Ends all waits. */
  close(): void {
    this.#isClosed = true;
    this.#endMeasuring();
    this.#isOnline = false;
    this.#waits.notify();
    this.#waits.close(undefined);
  }

  readonly when: Conditions<"online" | "offline"> &
    Record<"subscribed" | "unsubscribed", (rule?: PeerCount & Wait) => Promise<void>> = {
    online: (wait = {}) => this.#untilCondition(() => this.#isOnline, wait),
    offline: (wait = {}) => this.#untilCondition(() => !this.#isOnline, wait),
    subscribed: async (options = {}) => {
      const { known } = this.#options;
      const hasRule = Object.entries(options).some(([name, value]) => name !== "signal" && value !== undefined);
      if (known !== undefined && this.#isNew && !hasRule) await this.#untilKnownPeers(known, options);
      return this.#untilPeers(options, (rule) => !this.#isClosed && this.#hasEnoughPeers(rule));
    },
    unsubscribed: (options = {}) =>
      this.#untilPeers(options, (rule) => this.#isClosed || !this.#hasEnoughPeers(rule, mayFit)),
  };

  /**
   * Otherwise the first peer to connect would end the wait, and the next values of the others would be lost without
   * being counted.
   */
  async #untilKnownPeers(known: NonNullable<OnlineStateOptions["known"]>, { signal }: Wait): Promise<void> {
    await tryWithin(known.timers, { timeoutMs: LIMITS.subscribeWaitMs, signal }, (either) =>
      this.#untilCondition(() => !known.areConnecting(), { signal: either }),
    );
    this.#isNew = false;
  }

  async #untilPeers({ signal, ...count }: PeerCount & Wait, holds: (rule: PeerCount) => boolean): Promise<void> {
    const rule = checkPeerCount(count, {}, "rule");
    const endMeasuring = this.#measureRoundTripsFor(rule);
    try {
      await this.#untilCondition(
        bindContext(() => holds(rule)),
        { signal },
      );
    } finally {
      endMeasuring();
    }
  }

  /** Round trips are measured only while a rule asks for them. */
  #measureRoundTripsFor(rule: PeerCount): () => void {
    return rule.maxRttMs === undefined ? () => {} : this.#options.measure();
  }

  /** An error of the user's `where` rejects the call that brought this rule. */
  async #untilCondition(holds: () => boolean, { signal }: Wait): Promise<void> {
    const probe = (): { readonly cause?: unknown } | undefined => {
      try {
        return holds() ? {} : undefined;
      } catch (cause) {
        return { cause };
      }
    };
    const met = await this.#waits.until(probe, signal);
    if ("cause" in met) throw met.cause;
  }

  #meetsOnlineRule(): boolean {
    try {
      return this.#hasEnoughPeers(this.#options.onlineWhen);
    } catch {
      return false;
    }
  }

  #hasEnoughPeers(rule: PeerCount, matches: typeof fits = fits): boolean {
    const { minimumOf = 1 } = rule;
    let count = 0;
    for (const { peer } of this.#options.connected()) {
      if (count >= minimumOf) break;
      if (matches(peer, rule)) count++;
    }
    return count >= minimumOf;
  }
}

/**
 * Like `fits`, but an unknown round trip passes. Otherwise `unsubscribed` would resolve just because measuring has only
 * started.
 */
function mayFit(peer: Peer, rule: PeerCount): boolean {
  return fits(peer, peer.rttMs === undefined ? { ...rule, maxRttMs: undefined } : rule);
}
