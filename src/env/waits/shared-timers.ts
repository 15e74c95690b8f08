import type { Env, Timer } from "../env.ts";

interface Due {
  readonly callbacks: Set<() => void>;
  readonly timer: Timer;
}

/**
 * Timers shared by several groups. All callbacks due in the same millisecond run in one event-loop tick, so their
 * messages to a peer go out in one write.
 */
export class SharedTimers implements Pick<Env, "after"> {
  readonly #env: Env;
  readonly #due = new Map<number, Due>();

  constructor(env: Env) {
    this.#env = env;
  }

  /** Like `Env.after`. The callback must not throw, because later ones would not run. */
  after(delayMs: number, callback: () => void): Timer {
    const atMs = Math.floor(this.#env.clock.monotonicMs() + delayMs);
    const due = this.#due.get(atMs) ?? this.#startTimer(atMs, delayMs);
    const own = (): void => callback();
    due.callbacks.add(own);
    return {
      cancel: () => {
        if (due.callbacks.delete(own) && due.callbacks.size === 0) this.#cancelTimer(atMs, due);
      },
    };
  }

  #startTimer(atMs: number, delayMs: number): Due {
    const callbacks = new Set<() => void>();
    const timer = this.#env.after(delayMs, () => {
      this.#due.delete(atMs);
      for (const callback of callbacks) callback();
    });
    const due = { callbacks, timer };
    this.#due.set(atMs, due);
    return due;
  }

  #cancelTimer(atMs: number, due: Due): void {
    due.timer.cancel();
    if (this.#due.get(atMs) === due) this.#due.delete(atMs);
  }
}
