import { whenSettled } from "./when-settled.ts";

/** The one event listener of a signal, with all callbacks that wait for its abort. */
class AbortListener {
  readonly #signal: AbortSignal;
  /** By the function that removes it, so that a callback can be added twice. */
  readonly #callbacks = new Map<() => void, (reason: unknown) => void>();

  constructor(signal: AbortSignal) {
    this.#signal = signal;
    signal.addEventListener("abort", this, { once: true });
  }

  add(callback: (reason: unknown) => void): () => void {
    const remove = (): void => {
      this.#callbacks.delete(remove);
      if (this.#callbacks.size === 0) this.#detachFromSignal();
    };
    this.#callbacks.set(remove, callback);
    return remove;
  }

  /** Called by the signal, which takes this object as its event listener. */
  handleEvent(): void {
    this.#detachFromSignal();
    const causes: unknown[] = [];
    for (const [remove, callback] of this.#callbacks) {
      this.#callbacks.delete(remove);
      try {
        callback(this.#signal.reason);
      } catch (cause) {
        // A callback that throws is a bug, but the other callbacks still run.
        causes.push(cause);
      }
    }
    // The signal reports it as an uncaught exception.
    if (causes.length > 0) throw causes[0];
  }

  #detachFromSignal(): void {
    // A signal with a listener cannot be garbage-collected.
    this.#signal.removeEventListener("abort", this);
    if (LISTENERS.get(this.#signal) === this) LISTENERS.delete(this.#signal);
  }
}

const LISTENERS = new WeakMap<AbortSignal, AbortListener>();

/**
 * Calls `callback` once when the signal aborts, but not if it has already aborted. Callbacks run in registration order
 * and must not throw.
 *
 * Each signal gets a single event listener, because Node warns about a leak above ten.
 *
 * @param signal - undefined never aborts
 * @returns a function that removes the callback; idempotent
 */
export function whenAborted(signal: AbortSignal | undefined, callback: (reason: unknown) => void): () => void {
  if (signal === undefined) return () => {};
  let listener = LISTENERS.get(signal);
  if (listener === undefined) {
    listener = new AbortListener(signal);
    LISTENERS.set(signal, listener);
  }
  return listener.add(callback);
}

/** Like `whenAborted`, but calls `callback` immediately if the signal has already aborted. */
export function onceAborted(signal: AbortSignal | undefined, callback: (reason: unknown) => void): () => void {
  if (signal?.aborted !== true) return whenAborted(signal, callback);
  callback(signal.reason);
  return () => {};
}

/**
 * Like `whenAborted`, for the first of several signals.
 *
 * `AbortSignal.any` would leak: in Node 20 and 22 a signal keeps each signal derived from it for as long as it lives.
 */
export function whenAnyAborted(
  signals: readonly (AbortSignal | undefined)[],
  callback: (reason: unknown) => void,
): () => void {
  const ends = signals.map((signal) =>
    whenAborted(signal, (reason) => {
      end();
      callback(reason);
    }),
  );
  const end = (): void => {
    for (const endListening of ends) endListening();
  };
  return end;
}

/**
 * Runs `task` with a signal that aborts with the first of `signals`. Once the task has settled, `signals` hold no
 * reference to it.
 */
export async function withAnySignal<T>(
  signals: readonly (AbortSignal | undefined)[],
  task: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const aborted = signals.find((signal) => signal?.aborted === true);
  if (aborted !== undefined) controller.abort(aborted.reason);
  const endListening = whenAnyAborted(signals, (reason) => controller.abort(reason));
  try {
    return await task(controller.signal);
  } finally {
    endListening();
  }
}

/**
 * Waits for the promise, or until the signal aborts. An abort does not stop the work behind the promise, which keeps
 * nothing of this wait.
 *
 * @throws the reason of `signal`
 */
export function orAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise<T>((resolve, reject) => {
    const onValue = (value: T): void => {
      stopListening();
      resolve(value);
    };
    const onError = (cause: unknown): void => {
      stopListening();
      reject(cause);
    };
    const stopWaiting = whenSettled(promise, onValue, onError);
    const stopListening = onceAborted(signal, (reason) => {
      stopWaiting();
      reject(reason);
    });
  });
}
