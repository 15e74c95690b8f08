/** By the function that removes it, so that a callback can be added twice. */
type Callbacks = Map<() => void, (cause: never) => void>;

const CALLBACKS = new WeakMap<Promise<unknown>, Callbacks>();

/**
 * Like `closed.then(callback)`, but the callback can be removed. Use it whenever `closed` may outlive the caller, because a pending
 * promise keeps every callback of `then` in memory, with all that the callback refers to.
 *
 * @param closed - must not reject
 * @param callback - must not throw
 * @returns a function that removes the callback; idempotent
 */
export function whenClosed<Cause>(closed: Promise<Cause>, callback: (cause: Cause) => void): () => void {
  const callbacks = CALLBACKS.get(closed) ?? listenTo(closed);
  const remove = (): void => void callbacks.delete(remove);
  callbacks.set(remove, callback);
  return remove;
}

function listenTo(closed: Promise<unknown>): Callbacks {
  const callbacks: Callbacks = new Map();
  CALLBACKS.set(closed, callbacks);
  void closed.then((cause) => {
    CALLBACKS.delete(closed);
    for (const callback of callbacks.values()) callback(cause as never);
    callbacks.clear();
  });
  return callbacks;
}
