/**
 * Decides when to campaign, by counting ticks since the last contact with a leader or the last campaign. The driver
 * picks the random length of each timeout.
 */
export class ElectionTimer {
  #elapsedTicks = 0;
  #timeoutTicks: number;
  #isNew = false;

  constructor(timeoutTicks: number) {
    this.#timeoutTicks = timeoutTicks;
  }

  get remainingTicks(): number {
    return Math.max(0, this.#timeoutTicks - this.#elapsedTicks);
  }

  /** Restarts the timer. The next tick supplies the length of the timeout. */
  restart(): void {
    this.#elapsedTicks = 0;
    this.#isNew = true;
  }

  /** Restarts the timer with this timeout. */
  restartWith(timeoutTicks: number): void {
    this.#elapsedTicks = 0;
    this.#timeoutTicks = timeoutTicks;
    this.#isNew = false;
  }

  /** Returns true if the timeout has passed, and restarts the timer. */
  tick(count: number, freshTimeoutTicks: number): boolean {
    if (this.#isNew) this.restartWith(freshTimeoutTicks);
    this.#elapsedTicks += count;
    if (this.#elapsedTicks < this.#timeoutTicks) return false;
    this.restartWith(freshTimeoutTicks);
    return true;
  }
}
