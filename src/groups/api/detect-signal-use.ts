/** Every way to observe an abort. Node's own APIs use them too. */
const WAYS = ["aborted", "reason", "onabort", "addEventListener", "throwIfAborted"] as const;

/**
 * Detects whether the application uses a controller's signal. Aborting the controller does not count as use.
 *
 * @returns a function that reports whether it did
 */
export function watchUse(controller: AbortController): () => boolean {
  const { signal } = controller;
  const prototype: object = Object.getPrototypeOf(signal);
  let isUsed = false;
  for (const way of WAYS) {
    Object.defineProperty(signal, way, {
      configurable: true,
      get: () => {
        isUsed = true;
        const value: unknown = Reflect.get(prototype, way, signal);
        return typeof value === "function" ? value.bind(signal) : value;
      },
      set: (value) => {
        isUsed = true;
        Reflect.set(prototype, way, value, signal);
      },
    });
  }
  watchState(signal, () => (isUsed = true));
  controller.abort = (reason) => {
    const wasUsed = isUsed;
    AbortController.prototype.abort.call(controller, reason);
    isUsed = wasUsed;
  };
  return () => isUsed;
}

/** From Node 24 on, `AbortSignal.any` reads the signal's state directly from a symbol property. */
function watchState(signal: AbortSignal, onRead: () => void): void {
  const key = Object.getOwnPropertySymbols(signal).find(({ description }) => description === "kAborted");
  if (key === undefined) return;
  let state: unknown = Reflect.get(signal, key);
  Object.defineProperty(signal, key, {
    configurable: true,
    get: () => {
      onRead();
      return state;
    },
    set: (value) => (state = value),
  });
}
