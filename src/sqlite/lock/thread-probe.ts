/** Finds out whether this member's thread is free for a transaction, by timing a call that does no work. */
import type { Env } from "../../env/index.ts";

const BUSY_AFTER_MS = 100;

export interface ProbeEvents {
  onBusy(): void;
  /** Also called if the call has failed, because the transaction's first statement reports that. */
  onFree(): void;
}

export class ThreadProbe {
  /** The call in flight is overdue. */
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
