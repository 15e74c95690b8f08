import type { Clock } from "../../env/index.ts";
import type { Index, RaftMessage, Term } from "../../raft/index.ts";

/**
 * The leader's uncommitted entries at the time when a restarted voter reaches it. A follower may have acknowledged
 * them, so the voter is not online until it has applied them. That wait is bounded, because they may never be
 * committed.
 */
export class UncommittedAtRestart {
  readonly #clock: Clock;
  readonly #waitMs: number;
  readonly #isOnline: () => boolean;
  #last: Index | undefined;
  #untilMs = 0;

  /** @param isOnline - a learner that gets a vote is online already, and must stay so */
  constructor(clock: Clock, waitMs: number, isOnline: () => boolean) {
    this.#isOnline = isOnline;
    this.#clock = clock;
    this.#waitMs = waitMs;
  }

  /** The first frame that reaches the leader's commit index has the tail, as far as it fits into one append. */
  onFrame(messages: readonly RaftMessage[], term: Term): void {
    if (this.#last !== undefined) return;
    const append = messages.findLast((message) => message.type === "append");
    if (append === undefined || append.term < term) return;
    if (append.prev.index + append.entries.length < append.commit) return;
    this.#last = this.#isOnline() ? 0 : append.prev.index + append.entries.length;
    this.#untilMs = this.#clock.monotonicMs() + this.#waitMs;
  }

  isAheadOf(applied: Index): boolean {
    return applied < (this.#last ?? 0) && this.#clock.monotonicMs() < this.#untilMs;
  }
}
