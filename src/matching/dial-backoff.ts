import { type Backoff, backoffMs } from "../env/index.ts";
import { CLOSE } from "../wire/index.ts";

/**
 * A link that is accepted and ends sooner than this continues the outage. Otherwise a producer that accepts and
 * disconnects immediately would be dialled without back-off.
 */
const SETTLED_MS = 1_000;
/**
 * A second restart within this time counts as an ordinary change. Otherwise a peer that restarts all the time would be
 * dialled without back-off.
 */
const LIFE_MS = 10_000;

/** The reasons for a wait. */
export type RetryReason = "outage" | "introduction" | "capacity" | "early-refusal" | "refusal" | "stale" | "restart";
/** What changed: the peer restarted, its entry changed, or our own entry changed. */
export type Change = "life" | "entry" | "self";

interface Pace extends Backoff {
  readonly cutShortBy: readonly Change[];
}

const PACES: Readonly<Record<RetryReason, Pace>> = {
  outage: { firstMinMs: 100, firstMs: 250, maxMs: 10_000, cutShortBy: ["life"] },
  // The producer does not have our entry yet, and is getting it now.
  introduction: { firstMinMs: 50, firstMs: 100, maxMs: 2_000, cutShortBy: ["life"] },
  // A slot can become free at any time and nothing announces it, so the waits stay short.
  capacity: { firstMinMs: 250, firstMs: 1_000, maxMs: 1_000, cutShortBy: ["life"] },
  // The producer may have checked our previous entry, because the new one is still spreading.
  "early-refusal": { firstMinMs: 100, firstMs: 250, maxMs: 10_000, cutShortBy: ["life", "entry", "self"] },
  // The rejection was about us. Usually only a change of the peer or of our own entry helps, so the waits are long.
  refusal: { firstMinMs: 5_000, firstMs: 7_500, maxMs: 60_000, cutShortBy: ["life", "entry", "self"] },
  // The peer's entry advertises a stream that the peer does not produce. A newer entry is probably on its way.
  stale: { firstMinMs: 1_000, firstMs: 2_000, maxMs: 2_000, cutShortBy: ["life", "entry"] },
  // The producer is closing, and usually comes back after a restart.
  restart: { firstMinMs: 1_000, firstMs: 1_500, maxMs: 1_500, cutShortBy: ["life", "entry"] },
};

/**
 * The wait after a change that may help. It is random, because all consumers learn of the change at the same time. It
 * doubles with each change of the peer that did not help.
 */
const SOON: Backoff = { firstMinMs: 50, firstMs: 250, maxMs: 10_000 };

/** Maps the close code of a link or of a failed dial to the reason for the wait. Other codes count as an outage. */
export function retryReasonOf(code: number): RetryReason {
  switch (code) {
    case CLOSE.unknownPeer:
      return "introduction";
    case CLOSE.streamNoCapacity:
      return "capacity";
    case CLOSE.streamNotFound:
      return "stale";
    case CLOSE.gracefulShutdown:
      return "restart";
    case CLOSE.streamNotAllowed:
    case CLOSE.streamMismatch:
    case CLOSE.protocolViolation:
    case CLOSE.invalidAlpn:
    case CLOSE.differentNetwork:
    case CLOSE.invalidProof:
    case CLOSE.versionMismatch:
      return "refusal";
    default:
      return "outage";
  }
}

/**
 * Back-off for one producer: when it may be dialled again. It never gives up.
 *
 * The wait depends on the close code: short if the producer was full, because nothing announces a free slot, and long
 * after a rejection, until either side's entry changes. Each reason has a separate counter, so a peer cannot force
 * rapid redials by alternating between them.
 */
export class DialBackoff {
  readonly #random: () => number;
  #failures = 0;
  #ended: RetryReason | undefined;
  /**
   * Failures for each reason since the last stable link. Separate counts keep a peer from resetting its back-off by
   * alternating between reasons.
   */
  readonly #rows = new Map<RetryReason, number>();
  /** How often a change of the peer shortened a wait since the last stable link. */
  #cuts = 0;
  /** When the peer last restarted. */
  #lifeMs = Number.NEGATIVE_INFINITY;
  #acceptedMs: number | undefined;
  #notBeforeMs = Number.NEGATIVE_INFINITY;

  /** @param random - in [0, 1) */
  constructor(random: () => number) {
    this.#random = random;
  }

  /** Consecutive failures since the producer last accepted us. */
  get failures(): number {
    return this.#acceptedMs === undefined ? this.#failures : 0;
  }

  get notBeforeMs(): number {
    return this.#notBeforeMs;
  }

  onAccepted(nowMs: number): void {
    this.#acceptedMs = nowMs;
  }

  onEnded(ended: RetryReason, nowMs: number): void {
    if (this.#wasLinkStable(nowMs)) {
      this.#failures = 0;
      this.#resetFailures();
    }
    this.#acceptedMs = undefined;
    this.#ended = ended;
    this.#failures += 1;
    const row = (this.#rows.get(ended) ?? 0) + 1;
    this.#rows.set(ended, row);
    this.#notBeforeMs = nowMs + this.#jitteredBackoffMs(PACES[ended], row);
  }

  /** Called when the consumer itself ended the link. */
  onDropped(nowMs: number): void {
    if (this.#acceptedMs !== undefined) this.#failures = 0;
    if (this.#wasLinkStable(nowMs)) this.#resetFailures();
    this.#acceptedMs = undefined;
    this.#ended = undefined;
    this.#cuts += 1;
    this.#notBeforeMs = nowMs + this.#jitteredBackoffMs(SOON, this.#cuts);
  }

  /** Shortens the current wait if the change may help. The counts of failures stay, because entries change often. */
  onChange(change: Change, nowMs: number): void {
    if (this.#ended === undefined || !PACES[this.#ended].cutShortBy.includes(change)) return;
    const isNewLife = change === "life" && nowMs - this.#lifeMs >= LIFE_MS;
    if (change === "life") this.#lifeMs = nowMs;
    if (isNewLife) this.#resetFailures();
    // A peer controls its own entry and start time, so their changes raise the back-off. Changes of our own entry do
    // not.
    const isOnceMore = change !== "self" && !isNewLife;
    if (isOnceMore) this.#cuts += 1;
    this.#notBeforeMs = Math.min(this.#notBeforeMs, nowMs + this.#jitteredBackoffMs(SOON, isOnceMore ? this.#cuts : 1));
  }

  #wasLinkStable(nowMs: number): boolean {
    return this.#acceptedMs !== undefined && nowMs - this.#acceptedMs >= SETTLED_MS;
  }

  #resetFailures(): void {
    this.#rows.clear();
    this.#cuts = 0;
  }

  /** @param row - how many failures with this reason there were, including this one */
  #jitteredBackoffMs(backoff: Backoff, row: number): number {
    return backoffMs(row, backoff, { below: (bound) => Math.round((bound - 1) * this.#random()) });
  }
}
