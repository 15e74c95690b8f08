/**
 * Tells a cache's computation that it has used a connection's transaction. Such a transaction has no callback, so only
 * its use reveals the caller.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { setTransactionTracker, shareAcrossCopies } from "../../env/index.ts";

interface Computation {
  /** It may use the transactions with higher numbers, because it has started them itself. */
  readonly lastNumber: number;
  readonly onUse: () => void;
}

const shared = /* @__PURE__ */ shareAcrossCopies("connection-transactions", {
  /** Innermost last. */
  computations: new AsyncLocalStorage<readonly Computation[]>(),
  lastNumber: 0,
  openCount: 0,
});

export interface OpenTransaction {
  /** Call it in the async context of the statement's caller. */
  onUse(): void;
  /** Call it once. */
  onEnd(): void;
}

export function registerTransaction(): OpenTransaction {
  const number = ++shared.lastNumber;
  if (shared.openCount++ === 0) setTransactionTracker(track);
  return {
    onUse() {
      for (const computation of shared.computations.getStore() ?? [])
        if (number <= computation.lastNumber) computation.onUse();
    },
    onEnd() {
      if (--shared.openCount > 0) return;
      setTransactionTracker(undefined);
      // Before Node 24, a context slows every promise of the process until it is disabled.
      shared.computations.disable();
    },
  };
}

function track<T>(work: () => T, onUse: () => void): T {
  const { computations, lastNumber } = shared;
  return computations.run([...(computations.getStore() ?? []), { lastNumber, onUse }], work);
}
