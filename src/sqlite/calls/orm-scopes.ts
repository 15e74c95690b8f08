/**
 * A connection's transaction has no callback, so mosaik cannot see which other calls it may be waiting for. An ORM's
 * transaction has one, and its driver runs it in a *scope*. A write from that scope on a different connection would
 * wait for a lock whose holder waits for the write.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { TransactionLock } from "./transaction-lock.ts";

interface Scope {
  /** The lock of the first transaction that has begun in this scope. */
  own: TransactionLock | undefined;
  readonly outer: TransactionLock | undefined;
  /** Set if the scope runs migrations: how long those of another process may take. */
  readonly migrationMs: number | undefined;
}

export class OrmScopes {
  readonly #context = new AsyncLocalStorage<Scope>();

  /** The lock that the caller's surrounding transaction holds. */
  get heldLock(): TransactionLock | undefined {
    const scope = this.#context.getStore();
    return scope && [scope.own, scope.outer].find((lock) => lock?.state === "exclusive");
  }

  /** Defined if the caller is a migrator whose transaction has not begun yet. */
  get migrationMs(): number | undefined {
    const scope = this.#context.getStore();
    return scope?.own === undefined ? scope?.migrationMs : undefined;
  }

  run<T>(work: () => T, migrationMs?: number): T {
    return this.#context.run({ own: undefined, outer: this.heldLock, migrationMs }, work);
  }

  onBegun(lock: TransactionLock): void {
    const scope = this.#context.getStore();
    if (scope !== undefined) scope.own ??= lock;
  }

  close(): void {
    this.#context.disable();
  }
}
