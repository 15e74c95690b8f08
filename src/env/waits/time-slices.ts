import type { Clock } from "../env.ts";

/** How long work may hold the event loop before it yields. */
export interface SliceRule {
  /** The length of a slice while the event loop is otherwise quick. */
  readonly us: number;
  /** After a long event-loop tick, a slice lasts this share of the time that the application took. */
  readonly share: number;
  /** The number of steps that count as `us` if the clock stands still, as a simulated one does during a slice. */
  readonly steps: number;
}

/** For work that no caller is waiting for, such as a snapshot. */
export const BACKGROUND_SLICES: SliceRule = { us: 1_500, share: 0.25, steps: 256 };

/** One long tick, such as a garbage collection, earns at most this much. Only a series of them earns more. */
const AFTER_ONE_TICK_US_MAX = 30_000;
/** Heartbeats must still go out in time. */
const SLICE_US_MAX = 250_000;

/** The slices that have run on one event loop. */
interface Totals {
  count: number;
  us: number;
}

const totalsOf = new WeakMap<Clock, Totals>();

/**
 * Rations long work by time. A fixed amount per event-loop tick would never finish in a process whose ticks are long,
 * so a slice grows with the time that the application took since the previous one. All work on an event loop splits
 * that share, and does not count as the application's time.
 */
export class Slices {
  readonly #clock: Clock;
  readonly #rule: SliceRule;
  readonly #totals: Totals;
  #startUs = 0;
  #lengthUs = 0;
  #steps = 0;
  /** When the work yielded, and the totals at that time. Undefined if no work was left. */
  #yielded: (Totals & { readonly atUs: number }) | undefined;
  #lastEarnedUs = 0;

  constructor(clock: Clock, rule: SliceRule = BACKGROUND_SLICES) {
    this.#clock = clock;
    this.#rule = rule;
    this.#totals = totalsOf.get(clock) ?? { count: 0, us: 0 };
    totalsOf.set(clock, this.#totals);
  }

  /** Starts a slice. */
  start(): void {
    this.#startUs = this.#clock.monotonicUs();
    this.#steps = 0;
    const earnedUs = this.#earnedUs();
    const limitUs = Math.min(SLICE_US_MAX, Math.max(AFTER_ONE_TICK_US_MAX, this.#lastEarnedUs));
    this.#lengthUs = Math.max(this.#rule.us, Math.min(earnedUs, limitUs));
    this.#lastEarnedUs = earnedUs;
    this.#yielded = undefined;
  }

  /**
   * Counts steps that were done.
   *
   * @returns true if the slice is used up
   */
  isOverAfter(steps: number): boolean {
    this.#steps += steps;
    const usedUs = this.#clock.monotonicUs() - this.#startUs;
    return (usedUs > 0 ? usedUs : (this.#steps * this.#rule.us) / this.#rule.steps) >= this.#lengthUs;
  }

  /**
   * Ends a slice after which work is left.
   *
   * @param pauseMs - how long the caller will sleep, which earns it nothing
   */
  stop(pauseMs = 0): void {
    const nowUs = this.#clock.monotonicUs();
    const totals = this.#totals;
    totals.count++;
    // Work that awaits I/O within its slice has not used all of the elapsed time.
    totals.us += Math.min(nowUs - this.#startUs, 2 * this.#lengthUs);
    this.#yielded = { count: totals.count, us: totals.us, atUs: nowUs + pauseMs * 1_000 };
  }

  /**
   * Runs small steps for one slice.
   *
   * @returns true if the last step reported that no work is left
   */
  run(step: () => boolean, pauseMs = 0): boolean {
    this.start();
    do if (step()) return true;
    while (!this.isOverAfter(1));
    this.stop(pauseMs);
    return false;
  }

  #earnedUs(): number {
    const yielded = this.#yielded;
    if (yielded === undefined) return 0;
    const applicationUs = this.#startUs - yielded.atUs - (this.#totals.us - yielded.us);
    return (this.#rule.share * applicationUs) / (1 + this.#totals.count - yielded.count);
  }
}
