import type { PeerId } from "../identity/index.ts";
import { CLOSE } from "../wire/index.ts";
import { type Candidate, hasRestarted, isOlder, isSameToValidators } from "./candidate.ts";
import { DialBackoff } from "./dial-backoff.ts";
import { type Fit, MEASURE_MS_MAX } from "./rule-check.ts";
import { TicketReview } from "./ticket-review.ts";

/** A source in phase `idle` has no slot. A source with a slot goes through the other phases in this order. */
export type Phase = "idle" | "validating" | "connecting" | "connected";

/** The state of a source, for `inspect()`. */
export interface ProducerPeerView {
  readonly peer: PeerId;
  /** `waiting`: the source matches, and its next try waits for the back-off. */
  readonly state: Phase | "waiting";
  readonly fit: Fit;
  /** Undefined if the consumer asks for no tickets. */
  readonly tickets: TicketReview["status"] | undefined;
  /** Consecutive failures since the producer last accepted us. */
  readonly failures: number;
  /** The close code of its last link. */
  readonly lastCode: number | undefined;
}

/** What the newest entry of a peer means for this consumer. */
export interface PeerAssessment {
  readonly candidate: Candidate;
  readonly fit: Fit;
  /** Higher is better. */
  readonly score: number;
}

/** A peer that advertises the stream, as its consumer sees it. */
export class ProducerPeer {
  readonly id: PeerId;
  readonly lot: number;
  readonly backoff: DialBackoff;
  readonly review: TicketReview | undefined;
  lastCode: number | undefined;
  #facts: PeerAssessment;
  #phase: Phase = "idle";
  #sinceMs = 0;
  #unmeasuredSinceMs: number | undefined;

  /** @param options.random - in [0, 1) */
  constructor(facts: PeerAssessment, options: { readonly needsTickets: boolean; readonly random: () => number }) {
    this.id = facts.candidate.peer.id;
    this.#facts = facts;
    this.lot = options.random();
    this.backoff = new DialBackoff(options.random);
    this.review = options.needsTickets ? new TicketReview(facts.candidate.version) : undefined;
  }

  get candidate(): Candidate {
    return this.#facts.candidate;
  }
  get fit(): Fit {
    return this.#facts.fit;
  }
  get score(): number {
    return this.#facts.score;
  }
  get phase(): Phase {
    return this.#phase;
  }
  /** When the phase started. */
  get sinceMs(): number {
    return this.#sinceMs;
  }
  get isLinked(): boolean {
    return this.#phase === "connecting" || this.#phase === "connected";
  }

  /**
   * Whether the source will probably be connected soon: it is being checked or dialed, or has only to learn of this
   * node first.
   */
  get isPending(): boolean {
    if (this.#phase !== "idle") return this.#phase !== "connected";
    return this.fit === "unmeasured" || (this.fit === "fits" && this.lastCode === CLOSE.unknownPeer);
  }

  /** The peer left the catalog, but still has a link. */
  isGone = false;

  update(facts: PeerAssessment, nowMs: number): void {
    const before = this.#facts.candidate;
    const { candidate } = facts;
    this.#facts = facts;
    this.isGone = false;
    this.#updateUnmeasuredSince(nowMs);
    this.review?.onVersion(candidate.version, isSameToValidators(before, candidate));
    if (hasRestarted(before, candidate)) this.backoff.onChange("life", nowMs);
    else if (isOlder(before, candidate)) this.backoff.onChange("entry", nowMs);
  }

  /** Until when a missing round trip is tolerated. Negative infinity if the round trip is known. */
  get measuredByMs(): number {
    return this.#unmeasuredSinceMs === undefined ? Number.NEGATIVE_INFINITY : this.#unmeasuredSinceMs + MEASURE_MS_MAX;
  }

  #updateUnmeasuredSince(nowMs: number): void {
    if (this.fit !== "unmeasured") this.#unmeasuredSinceMs = undefined;
    else this.#unmeasuredSinceMs ??= nowMs;
  }

  become(phase: Phase, nowMs: number): void {
    this.#phase = phase;
    this.#sinceMs = nowMs;
  }

  /**
   * The reason why the source may not have a link, or has to lose it. Undefined if there is none. A linked source keeps
   * its link while its round trip is measured again.
   */
  objection(nowMs: number): string | undefined {
    const isBeingMeasured = this.isLinked && nowMs < this.measuredByMs;
    if (this.fit !== "fits" && !isBeingMeasured) return "the producer does not match the consumer's rule";
    return this.review?.status === "refused" ? "its tickets are not accepted" : undefined;
  }

  isSettled(nowMs: number): boolean {
    return this.review?.isSettled(nowMs) !== false;
  }

  /** Whether the source can be given a slot now. */
  isOpen(nowMs: number): boolean {
    if (this.#phase !== "idle" || this.fit !== "fits" || nowMs < this.backoff.notBeforeMs) return false;
    return this.review === undefined || this.review.isSettled(nowMs) || this.review.isWanted(nowMs);
  }

  view(nowMs: number): ProducerPeerView {
    const isWaiting = this.#phase === "idle" && this.objection(nowMs) === undefined && nowMs < this.backoff.notBeforeMs;
    return {
      peer: this.id,
      state: isWaiting ? "waiting" : this.#phase,
      fit: this.fit,
      tickets: this.review?.status,
      failures: this.backoff.failures,
      lastCode: this.lastCode,
    };
  }
}
