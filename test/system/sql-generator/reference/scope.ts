/** A database, or the `tx` of a callback, on SQLite. */
import { setImmediate } from "node:timers/promises";
import type { Bindings } from "../../../../src/sqlite/index.ts";
import type { Pair, Scope, Table } from "../types.ts";
import type { Runner } from "./runner.ts";

/** Shared by all levels of one transaction. `failure` is the error that has rolled back all of them. */
type Transaction = { failure?: unknown };

export class ReferenceScope implements Scope {
  readonly #runner: Runner;
  readonly #transaction: Transaction | undefined;
  #lastCall: Promise<unknown> = Promise.resolve();
  #hasReturned = false;
  /** The first error of a call that the callback did not await. */
  #lateFailure: unknown;

  constructor(runner: Runner, transaction?: Transaction) {
    this.#runner = runner;
    this.#transaction = transaction;
  }

  query(sql: string, params?: Bindings): Promise<Table> {
    return this.#enqueue(() =>
      this.#transaction ? this.#runner.run(sql, params) : this.#runner.runAlone(sql, params),
    );
  }

  batch(pairs: Pair[]): Promise<Table[]> {
    return this.#enqueue(() => this.#runner.runAtomically(() => pairs.map((pair) => this.#runner.run(...pair))));
  }

  transaction(work: (tx: Scope) => Promise<void>): Promise<void> {
    const { sqlite } = this.#runner;
    return this.#enqueue(async () => {
      const transaction = this.#transaction ?? {};
      const inner = new ReferenceScope(this.#runner, transaction);
      if (!this.#transaction) this.#runner.forgetRowid();
      sqlite.run("SAVEPOINT level");
      try {
        await work(inner).finally(() => {
          inner.#hasReturned = true;
          return inner.#lastCall;
        });
        const failure = transaction.failure ?? inner.#lateFailure;
        if (failure) throw failure;
        sqlite.run("RELEASE level");
      } catch (error) {
        if (this.#transaction) sqlite.undo("level");
        else sqlite.rollBack();
        throw transaction.failure ?? error;
      }
    });
  }

  #enqueue<T>(work: () => T | Promise<T>): Promise<T> {
    const transaction = this.#transaction;
    const call = this.#lastCall.then(async () => {
      // Lets a callback that does not await this call return first.
      await setImmediate();
      try {
        if (transaction?.failure) throw transaction.failure;
        return await work();
      } catch (error) {
        if (transaction && !this.#runner.sqlite.isInTransaction) transaction.failure ??= error;
        if (this.#hasReturned) this.#lateFailure ??= error;
        throw transaction?.failure ?? error;
      }
    });
    this.#lastCall = call.catch(() => {});
    return call;
  }
}
