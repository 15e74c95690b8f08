import type { Env } from "../../env/index.ts";

const BUSY_AFTER_MS = 100;

export interface ProbeEvents {
  onBusy(): void;
  /**
   * Called when the call settles, even if it has failed, because the transaction's first statement will report the
   * failure.
   */
  onFree(): void;
}

/**
 * Finds out whether this member's SQL thread is free, by timing a call that does no work. A transaction that took the
 * writer lock while the thread was busy would block the writes of all members without making progress.
 *
 * At most one call is in flight, and `isBusy` is true only from `BUSY_AFTER_MS` after its start until it settles.
 *
 * For example, a transaction's turn comes while the thread runs a statement that takes two seconds. `onBusy` is called
 * after 100 ms, so `LockClaims` lets other processes go first. After `onFree`, it asks for the lock again.
 */
export class ThreadProbe {
  /** Whether the call in flight has taken longer than `BUSY_AFTER_MS`. */
  isBusy = false;
  readonly #env: Pick<Env, "after">;
  readonly #callThread: () => Promise<unknown>;
  #isInFlight = false;

  constructor(env: Pick<Env, "after">, callThread: () => Promise<unknown>) {
    this.#env = env;
    this.#callThread = callThread;
  }

  /** Calls the thread, unless a call is already in flight. */
  start({ onBusy, onFree }: ProbeEvents): void {
    if (this.#isInFlight) return;
    this.#isInFlight = true;
    const timer = this.#env.after(BUSY_AFTER_MS, () => {
      this.isBusy = true;
      onBusy();
    });
    const onAnswer = (): void => {
      timer.cancel();
      this.#isInFlight = this.isBusy = false;
      onFree();
    };
    this.#callThread().then(onAnswer, onAnswer);
  }
}
