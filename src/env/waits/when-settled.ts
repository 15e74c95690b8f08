interface Listener {
  onValue(value: unknown): void;
  readonly onError: ((cause: unknown) => void) | undefined;
}

const LISTENERS = new WeakMap<Promise<unknown>, Set<Listener>>();

/**
 * Like `promise.then`, but the callbacks can be removed. Use it for a promise that may outlive the caller, such as
 * `closed`, because a pending promise keeps every callback of `then` in memory, with all that the callback refers to.
 *
 * The callbacks must not throw. A rejection counts as handled, even if no callback is left.
 *
 * @returns a function that removes the callbacks; idempotent
 */
export function whenSettled<T>(
  promise: Promise<T>,
  onValue: (value: T) => void,
  onError?: (cause: unknown) => void,
): () => void {
  const listeners = LISTENERS.get(promise) ?? listenTo(promise);
  const listener: Listener = { onValue, onError };
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

function listenTo(promise: Promise<unknown>): Set<Listener> {
  const listeners = new Set<Listener>();
  LISTENERS.set(promise, listeners);
  const notify = (callback: keyof Listener, outcome: unknown): void => {
    LISTENERS.delete(promise);
    for (const listener of listeners) listener[callback]?.(outcome);
    listeners.clear();
  };
  promise.then(
    (value) => notify("onValue", value),
    (cause) => notify("onError", cause),
  );
  return listeners;
}
