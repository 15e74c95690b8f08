import { type MosaikError, mosaikError } from "../errors.ts";
import { whenAborted } from "./abort.ts";

interface Wait {
  /** Tests the condition. Returns true once the wait has settled. */
  check(): boolean;
  fail(error: unknown): void;
}

/**
 * Waits for conditions on changing state. Each condition is tested immediately and after each `notify`. A wait ends
 * when its condition holds, its signal aborts, or `close` is called.
 */
export class ConditionWaits {
  readonly #waits = new Set<Wait>();
  readonly #listeners = new Set<() => void>();
  readonly #whose: string;
  readonly #onChecked: (() => void) | undefined;
  #closed: MosaikError | undefined;

  /**
   * @param whose - the object that closes, for the message: "the group"
   * @param onChecked - called after each `notify`, and when a wait begins
   */
  constructor(whose: string, onChecked?: () => void) {
    this.#whose = whose;
    this.#onChecked = onChecked;
  }

  get isAwaited(): boolean {
    return this.#waits.size > 0;
  }

  /**
   * Waits until `probe` returns a value.
   *
   * @param probe - returns undefined while the condition does not hold
   * @throws the reason of `signal`; `closed`, or the cause of the close
   */
  until<T>(probe: () => T | undefined, signal?: AbortSignal): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      if (signal?.aborted === true) return reject(signal.reason);
      let endListening: (() => void) | undefined;
      const settle = (): void => {
        this.#waits.delete(wait);
        endListening?.();
      };
      const wait: Wait = {
        check: () => {
          const value = probe();
          if (value === undefined) return false;
          settle();
          resolve(value);
          return true;
        },
        fail: (error) => {
          settle();
          reject(error);
        },
      };
      if (wait.check()) return;
      if (this.#closed !== undefined) return wait.fail(this.#closed);
      this.#waits.add(wait);
      endListening = whenAborted(signal, (reason) => wait.fail(reason));
      this.#onChecked?.();
    });
  }

  /**
   * Calls `listener` after each change, until the returned function is called. Unlike a wait it does not count as
   * awaited.
   */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Called after each change of the state. */
  notify(): void {
    for (const listener of this.#listeners) listener();
    for (const wait of [...this.#waits]) wait.check();
    this.#onChecked?.();
  }

  /** Rejects all waits, and each later one whose condition does not hold. */
  close(cause?: MosaikError): void {
    this.#closed ??= cause ?? mosaikError("closed", `${this.#whose} is closed`);
    for (const wait of [...this.#waits]) wait.fail(this.#closed);
  }
}
