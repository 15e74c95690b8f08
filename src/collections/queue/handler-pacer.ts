import type { Clock } from "../../env/index.ts";

/** How long handlers may hold the event loop before no further one starts. */
export const SLICE_US = 100_000;

/** A worker, or all calls of `locks.run`, whose callbacks count as handlers too. */
export interface Starter {
  /** The handlers that it has started since one of them last took a whole slice. Only the pacer changes it. */
  quickStarts: number;
  /** Makes it ask again. */
  wake(): void;
}

export interface PacerOptions {
  readonly clock: Clock;
  /** Gets reports and renewals through to the group. Takes at least one event-loop tick, and never rejects. */
  readonly catchUp: () => Promise<void>;
}

/**
 * Rations the starts of all handlers of one member by time, so that handlers which block the event loop do not add up to more than a lease.
 *
 * A handler may also block after an `await`, which shows only in the next pass, once the microtasks have run. So a worker starts one handler in its
 * first pass, and nearly three times as many in each pass after that, as long as they are quick.
 */
export class HandlerPacer {
  readonly #options: PacerOptions;
  /** When the first handler of this tick started. */
  #sinceUs: number | undefined;
  /** The workers that have started a handler since then. */
  readonly #starters = new Set<Starter>();
  /** How much of this pass is used up, from 0 to 1. */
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

  /** Called after each pass. One without a start may be the last of its tick. */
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
    // The others go first.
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
