import type { Clock } from "../../env/index.ts";

/** A wait reads its clock at least this often. */
export const READ_EVERY_MS = 1_000;
/** A longer gap between two readings shows that the process did not run. */
const GAP_US_MAX = 1_500_000;

/**
 * Measures one wait for other nodes, without the pauses of this process. A process that was suspended or starved of CPU
 * has not read its sockets, so its pause is no evidence that other members are unresponsive.
 *
 * One reading advances the clock by at most `GAP_US_MAX`, so the caller must read it every `READ_EVERY_MS`.
 *
 * For example, a VM is suspended for a minute, 2 seconds into a 30-second wait. When it resumes, this clock still shows
 * 2 seconds, so the member reads the pending answers instead of forming a second group.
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

  /**
   * The first pause is not counted. Each later one counts as `GAP_US_MAX`, so that the wait ends even if the process
   * keeps blocking.
   */
  readElapsedUs(): number {
    const gapUs = this.#clock.monotonicUs() - this.#readUs;
    this.#readUs += gapUs;
    if (gapUs > GAP_US_MAX && !this.#wasPaused) this.#wasPaused = true;
    else this.#elapsedUs += Math.min(gapUs, GAP_US_MAX);
    return this.#elapsedUs;
  }
}
