import type { Clock, Scope, Timer } from "../env/index.ts";

/**
 * One timer for the deadlines of many calls. A call that ends in time costs one comparison, and no timer.
 *
 * A process that wakes from a block runs its timers before it reads its sockets. Deadlines therefore apply one tick
 * after their timer, so that replies that have already arrived count.
 */
export class DeadlineTimer {
  readonly #clock: Clock;
  readonly #scope: Scope;
  readonly #onDue: (nowMs: number) => number;
  #atMs = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;

  /** @param onDue - handles the deadlines that have passed, and returns the earliest of the others */
  constructor(clock: Clock, scope: Scope, onDue: (nowMs: number) => number) {
    this.#clock = clock;
    this.#scope = scope;
    this.#onDue = onDue;
  }

  get nowMs(): number {
    return this.#clock.monotonicMs();
  }

  /** Makes sure that `onDue` is called at this time or earlier. */
  setBy(atMs: number): void {
    if (atMs >= this.#atMs) return;
    this.#atMs = atMs;
    this.#timer?.cancel();
    this.#timer = this.#scope.after(Math.max(1, Math.ceil(atMs - this.nowMs)), () => {
      const { nowMs } = this;
      // Timers run before I/O. If the process was blocked, replies that arrived in time are still in their sockets.
      this.#timer = this.#scope.after(0, () => {
        this.#atMs = Number.POSITIVE_INFINITY;
        this.setBy(this.#onDue(nowMs));
      });
    });
  }
}
