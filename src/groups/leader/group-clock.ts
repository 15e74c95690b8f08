import type { Term } from "../../raft/index.ts";
import { type Stamp, TIME_MS_MAX } from "../log/entry-codec.ts";

/** Two monotonic clocks drift apart by less than this fraction. Leases allow for the same drift. */
const DRIFT = 0.1;
/** Only the terms near the end of the log matter. */
const TERMS_MAX = 8;

/** An estimate of one leader's clock. */
interface Reading {
  /** The latest time that this leader is known to have written into its log. */
  readonly stampMs: number;
  /** The estimate was `timeMs` when the local monotonic clock showed `atUs`. */
  readonly timeMs: number;
  readonly atUs: number;
}

/**
 * One member's estimate of the group's time, so that a new leader continues where the previous one stopped. Replicas
 * never read it: their time comes from entries.
 *
 * The estimate is at most the last stamp in the log plus the real time since that stamp was written, so no lease or TTL
 * ends early. That is why each term has a separate reading. A leader that restarted may have lost time, and a member
 * that kept counting from an earlier term must not add that time after the leader has granted leases by its own clock.
 */
export class GroupClock {
  readonly #monotonicUs: () => number;
  readonly #readings = new Map<Term, Reading>();
  #term: Term = 0;

  constructor(monotonicUs: () => number) {
    this.#monotonicUs = monotonicUs;
  }

  /** Milliseconds since 1970, or 0 before any time is known. It goes back if a later leader turns out to be behind. */
  get nowMs(): number {
    return this.#groupTimeMsOf(this.#readings.get(this.#term));
  }

  /** The stamp that `nowMs` counts from. */
  get stamp(): Stamp {
    return { term: this.#term, timeMs: this.#readings.get(this.#term)?.stampMs ?? 0 };
  }

  /** Counts from the last stamp in this member's log. */
  follow(stamp: Stamp): void {
    this.#term = stamp.term;
    this.record(stamp, stamp.timeMs);
  }

  /** Learns that a member which counts from `stamp` had reached `timeMs` a moment ago. */
  record(stamp: Stamp, timeMs: number): void {
    if (stamp.timeMs === 0) return;
    const known = this.#readings.get(stamp.term);
    const atUs = this.#monotonicUs();
    const stampMs = Math.max(stamp.timeMs, known?.stampMs ?? 0);
    // An estimate that counts from an older stamp may have gained on the leader's clock between the two stamps.
    const given = timeMs - (stampMs - stamp.timeMs) * DRIFT;
    const own = known === undefined ? 0 : timeAt(known, atUs) - (stampMs - known.stampMs) * DRIFT;
    if (known?.stampMs === stampMs && given <= own) return;
    this.#readings.set(stamp.term, { stampMs, timeMs: Math.max(given, own), atUs });
    if (this.#readings.size <= TERMS_MAX) return;
    this.#readings.delete(Math.min(...[...this.#readings.keys()].filter((term) => term !== this.#term)));
  }

  /**
   * Returns the clock for one term as the leader. It starts at the current estimate, and ignores whatever this member
   * learns later.
   */
  lead(last: Stamp): () => number {
    this.follow(last);
    const start = this.#readings.get(last.term);
    return () => this.#groupTimeMsOf(start);
  }

  #groupTimeMsOf(reading: Reading | undefined): number {
    return reading === undefined ? 0 : Math.min(Math.floor(timeAt(reading, this.#monotonicUs())), TIME_MS_MAX);
  }
}

function timeAt({ timeMs, atUs }: Reading, nowUs: number): number {
  return timeMs + (nowUs - atUs) / 1_000;
}
