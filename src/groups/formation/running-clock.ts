import type { Clock } from "../../env/index.ts";

/** A wait reads its clock at least this often. */
export const READ_EVERY_MS = 1_000;
/** A longer gap between two readings shows that the process did not run. */
const GAP_US_MAX = 1_500_000;

/**
 * The time of one wait, without the pauses of this process. A process that was suspended or starved of CPU has not read its sockets, and its timers all
 * expire together, so its pause is no evidence that other members are silent.
 */
export class RunningClock {
  readonly #clock: Clock;
  #readUs: number;
  #elapsedUs = 0;
  #wasPaused = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#readUs = clock.monotonicUs();
  }

  /** The first pause counts as nothing. Later ones count as a short gap, so that the wait also ends in a process that blocks all the time. */
  readElapsedUs(): number {
    const gapUs = this.#clock.monotonicUs() - this.#readUs;
    this.#readUs += gapUs;
    if (gapUs > GAP_US_MAX && !this.#wasPaused) this.#wasPaused = true;
    else this.#elapsedUs += Math.min(gapUs, GAP_US_MAX);
    return this.#elapsedUs;
  }
}
