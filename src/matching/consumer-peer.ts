import type { PeerId } from "../identity/index.ts";
import { CLOSE } from "../wire/index.ts";
import { type Candidate, isSameToValidators } from "./candidate.ts";
import { type Fit, MEASURE_MS_MAX } from "./rule-check.ts";
import { TicketReview } from "./ticket-review.ts";

/** A peer that has consumers at this producer. */
export class ConsumerPeer<Key> {
  readonly id: PeerId;
  readonly review: TicketReview | undefined;
  /** Each consumer by the key of its link. */
  readonly consumers = new Map<Key, "waiting" | "admitted">();
  /** The peer left the catalog. */
  isGone = false;
  #candidate: Candidate;
  #fit: Fit;
  #unmeasuredSinceMs: number | undefined;

  constructor(candidate: Candidate, fit: Fit, options: { readonly needsTickets: boolean; readonly nowMs: number }) {
    this.id = candidate.peer.id;
    this.#candidate = candidate;
    this.#fit = fit;
    this.review = options.needsTickets ? new TicketReview(candidate.version) : undefined;
    this.#updateUnmeasuredSince(options.nowMs);
  }

  get candidate(): Candidate {
    return this.#candidate;
  }

  update(candidate: Candidate, fit: Fit, nowMs: number): void {
    this.isGone = false;
    this.review?.onVersion(candidate.version, isSameToValidators(this.#candidate, candidate));
    this.#candidate = candidate;
    this.#fit = fit;
    this.#updateUnmeasuredSince(nowMs);
  }

  /** Takes a new result of the rule for the same entry, and asks the validators again. */
  reevaluate(fit: Fit, nowMs: number): void {
    this.review?.again();
    this.#fit = fit;
    this.#updateUnmeasuredSince(nowMs);
  }

  /**
   * The code for an `objection`. A consumer that waits for a key server retries as soon as one that waits for a slot.
   */
  get refusalCode(): number {
    return this.#fit === "fits" && this.review?.isUndecided === true ? CLOSE.streamNoCapacity : CLOSE.streamNotAllowed;
  }

  /**
   * Whether the peer has no consumers here and no validator is being asked about it. A peer that reconnects during a
   * question keeps its client, so it causes no second question.
   */
  get isForgettable(): boolean {
    return this.consumers.size === 0 && this.review?.isAsked !== true;
  }

  /** The reason to reject or remove all consumers of this peer. Undefined if there is none, or none is known yet. */
  objection(nowMs: number): string | undefined {
    if (this.#fit === "unfit") return "this peer does not match the producer's rule";
    if (this.#unmeasuredSinceMs !== undefined && nowMs >= this.#unmeasuredSinceMs + MEASURE_MS_MAX) {
      return "the round trip could not be measured";
    }
    return this.review?.status === "refused" ? "the producer rejected this consumer's tickets" : undefined;
  }

  /** Whether its consumers can be admitted now. */
  isSettled(nowMs: number): boolean {
    return this.#fit === "fits" && this.review?.isSettled(nowMs) !== false;
  }

  /** When its tickets or its measurement may expire. Some of these times may have passed. */
  get dates(): readonly number[] {
    const never = Number.POSITIVE_INFINITY;
    return [this.review?.nextAtMs ?? never, (this.#unmeasuredSinceMs ?? never) + MEASURE_MS_MAX];
  }

  #updateUnmeasuredSince(nowMs: number): void {
    if (this.#fit !== "unmeasured") this.#unmeasuredSinceMs = undefined;
    else this.#unmeasuredSinceMs ??= nowMs;
  }
}
