import { assert } from "../assert.ts";
import type { Timer } from "../env.ts";

/** Node's timer functions and a monotonic clock. Tests replace them. */
export interface TimerFunctions<Timeout = NodeJS.Timeout, Immediate = NodeJS.Immediate> {
  setTimeout(callback: () => void, delayMs: number): Timeout;
  clearTimeout(timeout: Timeout): void;
  setImmediate(callback: () => void): Immediate;
  clearImmediate(immediate: Immediate): void;
  monotonicMs(): number;
}

/** Node's longest delay, 31 bits of milliseconds. A longer timer fires immediately. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** A timer of any length, `Infinity` included. A delay that is too long for Node is waited for in stages. */
export class SystemTimer<Timeout, Immediate> implements Timer {
  readonly #system: TimerFunctions<Timeout, Immediate>;
  #timeout: Timeout | undefined;
  #immediate: Immediate | undefined;

  constructor(system: TimerFunctions<Timeout, Immediate>, delayMs: number, callback: () => void) {
    assert(!Number.isNaN(delayMs), "a delay is a number of milliseconds");
    this.#system = system;
    if (delayMs <= 0) this.#immediate = system.setImmediate(callback);
    else if (delayMs <= TIMER_MS_MAX) this.#timeout = system.setTimeout(callback, Math.ceil(delayMs));
    else this.#waitInStages(system.monotonicMs() + delayMs, callback);
  }

  cancel(): void {
    if (this.#immediate !== undefined) this.#system.clearImmediate(this.#immediate);
    if (this.#timeout !== undefined) this.#system.clearTimeout(this.#timeout);
    this.#immediate = undefined;
    this.#timeout = undefined;
  }

  #waitInStages(dueMs: number, callback: () => void): void {
    const leftMs = Math.ceil(dueMs - this.#system.monotonicMs());
    const isLast = leftMs <= TIMER_MS_MAX;
    const onStage = isLast ? callback : () => this.#waitInStages(dueMs, callback);
    this.#timeout = this.#system.setTimeout(onStage, isLast ? Math.max(1, leftMs) : TIMER_MS_MAX);
  }
}
