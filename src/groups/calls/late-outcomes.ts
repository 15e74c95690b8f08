import { attributeMachineError, queueMicrotask } from "../../env/index.ts";

/**
 * Settles calls a few microtasks late. V8 finds a call's async callers only from a handler that is chained to its
 * promise, and such a handler on every call would slow down those that succeed. So only a call that fails gets one,
 * along with the calls behind it, which must not overtake it.
 */
export class LateOutcomes {
  #count = 0;

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  /** Rejects with an error that has the caller's frames. Resolve the call's promise with the result immediately. */
  fail(cause: unknown, signal: AbortSignal | undefined): Promise<never> {
    return this.#add(() => {
      throw attributeMachineError(cause, signal);
    });
  }

  succeed<T>(value: T): Promise<T> {
    return this.#add(() => value);
  }

  #add<T>(outcome: () => T): Promise<T> {
    this.#count++;
    // The empty step lets the call's promise subscribe first.
    return Promise.resolve()
      .then()
      .then(() => {
        queueMicrotask(() => this.#count--);
        return outcome();
      });
  }
}
