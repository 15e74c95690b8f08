import { setMaxListeners } from "node:events";
import { assert } from "../assert.ts";
import type { Clock, Env, Timer } from "../env.ts";
import { badOption } from "../errors.ts";
import { whenAnyAborted } from "./abort.ts";

/**
 * Owns the timers and tasks of one object, so that none of them outlives it.
 *
 * If a task throws, `onFailure` gets the cause, and the scope stays open until its owner closes it. `close` aborts
 * `signal`, cancels all timers, and waits for the tasks.
 */
export class Scope {
  readonly #env: Env;
  readonly #onFailure: (cause: unknown) => void;
  readonly #controller = new AbortController();
  readonly #timers = new Set<Timer>();
  readonly #tasks = new Set<Promise<void>>();

  constructor(env: Env, onFailure: (cause: unknown) => void) {
    this.#env = env;
    this.#onFailure = onFailure;
    // Each task may add a listener, and Node warns about a leak above ten.
    setMaxListeners(0, this.#controller.signal);
  }

  /** Aborts when the scope closes. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get isClosed(): boolean {
    return this.#controller.signal.aborted;
  }

  /**
   * Like `Env.after`, but never calls back once the scope is closed.
   *
   * @param timers - default: those of the scope's own `Env`
   */
  after(delayMs: number, callback: () => void, timers: Pick<Env, "after"> = this.#env): Timer {
    if (this.isClosed) return { cancel: () => {} };
    const inner = timers.after(delayMs, () => {
      this.#timers.delete(timer);
      this.#runGuarded(callback);
    });
    const timer: Timer = {
      cancel: () => {
        this.#timers.delete(timer);
        inner.cancel();
      },
    };
    this.#timers.add(timer);
    return timer;
  }

  /** Calls back every `intervalMs`, first after one interval. A late call delays those after it. */
  every(intervalMs: number, callback: () => void): Timer {
    assert(intervalMs > 0, "an interval is positive");
    return this.#repeat(() => intervalMs, callback);
  }

  /**
   * Like `every`, for routine checks: they run at multiples of the interval, so that one wake-up of an idle process
   * serves them all.
   */
  everyAligned(intervalMs: number, callback: () => void): Timer {
    return this.#repeat(() => alignedDelayMs(this.#env.clock, intervalMs), callback);
  }

  #repeat(delayMs: () => number, callback: () => void): Timer {
    let current: Timer | undefined;
    let cancelled = false;
    const arm = (): void => {
      current = this.after(delayMs(), () => {
        if (cancelled) return;
        arm();
        callback();
      });
    };
    arm();
    return {
      cancel: () => {
        cancelled = true;
        current?.cancel();
      },
    };
  }

  /** Runs a task that `close` waits for. It should end soon after `signal` aborts. */
  spawn(task: (signal: AbortSignal) => Promise<void>): void {
    if (this.isClosed) return;
    const running = task(this.signal).then(
      () => {
        this.#tasks.delete(running);
      },
      (cause: unknown) => {
        this.#tasks.delete(running);
        if (!this.isClosed) this.#onFailure(cause);
      },
    );
    this.#tasks.add(running);
  }

  /**
   * Runs a task that `close` waits for, and returns its result. A failure goes to the caller, not to `onFailure`.
   *
   * @throws the task's error; the reason of the close
   */
  async run<T>(task: () => Promise<T>): Promise<T> {
    this.signal.throwIfAborted();
    const result = task();
    this.spawn(() =>
      result.then(
        () => {},
        () => {},
      ),
    );
    return result;
  }

  /**
   * Resolves after `ms`, which may be months.
   *
   * @throws `bad-option` if `ms` is not a number; the abort reason of `signal` or of the scope
   */
  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const delayMs = checkDelay("ms", ms);
      signal?.throwIfAborted();
      this.signal.throwIfAborted();
      const timer = this.#env.after(delayMs, () => {
        endListening();
        resolve();
      });
      const endListening = whenAnyAborted([signal, this.signal], (reason) => {
        timer.cancel();
        reject(reason);
      });
    });
  }

  /** Aborts `signal`, cancels all timers, and waits for the tasks. Idempotent. */
  async close(reason?: unknown): Promise<void> {
    if (!this.isClosed) this.#controller.abort(reason);
    for (const timer of [...this.#timers]) timer.cancel();
    await Promise.all([...this.#tasks]);
  }

  #runGuarded(callback: () => void): void {
    try {
      callback();
    } catch (cause) {
      this.#onFailure(cause);
    }
  }
}

/** The delay until the multiple of `intervalMs` that is closest to one interval from now. */
export function alignedDelayMs(clock: Clock, intervalMs: number): number {
  const nowMs = clock.monotonicMs();
  return (Math.round(nowMs / intervalMs) + 1) * intervalMs - nowMs;
}

/**
 * Validates a delay in milliseconds from the application. `Infinity` never elapses, and a negative delay elapses
 * immediately.
 *
 * @throws `bad-option` if it is not a number
 */
export function checkDelay(option: string, ms: unknown): number {
  // Plain JavaScript callers may pass a string of digits from an environment variable.
  const delayMs = typeof ms === "string" && ms.trim() !== "" ? Number(ms) : ms;
  if (typeof delayMs !== "number" || Number.isNaN(delayMs)) {
    throw badOption(option, "must be a number of milliseconds, or `Infinity` to wait forever");
  }
  return delayMs;
}
