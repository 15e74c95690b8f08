import type { Clock } from "../../env/index.ts";

/** How long handlers may hold the event loop before no further one starts. */
export const SLICE_US = 100_000;

/** A worker, or all calls of `locks.run`, whose callbacks count as handlers too. */
export interface Starter {
  /** The handlers that it has started since one of them last took a whole slice. Only the pacer changes it. */
  quickStarts: number;
  /** Makes the starter call `admit` again. */
  wake(): void;
}

export interface PacerOptions {
  readonly clock: Clock;
  /** Gets reports and renewals through to the group. Takes at least one event-loop tick, and never rejects. */
  readonly catchUp: () => Promise<void>;
}

/**
 * Paces the starts of all handlers of one member. Handlers that block the event loop also block lease renewals, so many
 * of them in a row could outlast a lease, even though each one is short.
 *
 * Once handlers have held the event loop for `SLICE_US`, no further one starts until `catchUp` has resolved. A handler
 * may also block after an `await`, which shows only in the next *pass* (one run of the woken tasks), once the
 * microtasks have run. So a worker starts one handler in its first pass, and nearly three times as many in each pass
 * after that, as long as they are quick.
 *
 * For example, a worker takes 50 jobs that each block for a second. It starts one, lets reports and renewals through,
 * and starts the next, instead of blocking for 50 seconds.
 */
export class HandlerPacer {
  readonly #options: PacerOptions;
  /** When the first handler of this tick started. */
  #sinceUs: number | undefined;
  /** The workers that have started a handler since then. */
  readonly #starters = new Set<Starter>();
  /** How much of this pass is used up. A worker's nth quick start adds 1/n, and the pass is full at 1. */
  #share = 0;
  readonly #waiting = new Set<Starter>();
  #isCatchingUp = false;

  constructor(options: PacerOptions) {
    this.#options = options;
  }

  get isCatchingUp(): boolean {
    return this.#isCatchingUp;
  }

  /** Whether the worker may start a handler now. If not, it is woken when it may ask again. */
  admit(starter: Starter): boolean {
    if (!this.#isCatchingUp && this.#share < 1) {
      const nowUs = this.#options.clock.monotonicUs();
      this.#sinceUs ??= nowUs;
      if (nowUs - this.#sinceUs < SLICE_US) {
        this.#share += 1 / ++starter.quickStarts;
        this.#starters.add(starter);
        return true;
      }
    }
    this.#waiting.add(starter);
    return false;
  }

  /** Called before each pass. A worker that has started a handler must ask for another pass in the same tick. */
  beginPass(): void {
    if (this.#sinceUs === undefined) return;
    const hasStarted = this.#share > 0;
    this.#share = 0;
    if (this.#options.clock.monotonicUs() - this.#sinceUs >= SLICE_US) void this.#pauseHandlerStarts();
    else if (hasStarted) this.#wakeWaiting();
  }

  /** Called after each pass. If no handler has started in it, no further pass may follow in this tick. */
  endPass(): void {
    if (this.#share > 0 || this.#sinceUs === undefined) return;
    // The slice ran out during this pass, and no further pass would wake those that were not admitted.
    if (this.#waiting.size > 0) void this.#pauseHandlerStarts();
    else this.#endSlice();
  }

  async #pauseHandlerStarts(): Promise<void> {
    const slow = [...this.#starters];
    for (const starter of slow) starter.quickStarts = 0;
    this.#endSlice();
    this.#isCatchingUp = true;
    // The waiting workers send their reports meanwhile.
    for (const starter of this.#waiting) starter.wake();
    await this.#options.catchUp();
    this.#isCatchingUp = false;
    // Moves the workers that used up the slice to the back, so that they cannot starve the others.
    for (const starter of slow) if (this.#waiting.delete(starter)) this.#waiting.add(starter);
    this.#wakeWaiting();
  }

  #endSlice(): void {
    this.#sinceUs = undefined;
    this.#starters.clear();
  }

  #wakeWaiting(): void {
    if (this.#waiting.size === 0) return;
    for (const starter of this.#waiting) starter.wake();
    this.#waiting.clear();
  }
}
