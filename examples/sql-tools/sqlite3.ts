// The part of the `sqlite3` package that Knex uses, on `db.connect()`. Knex has no driver for libsql's HTTP protocol.
import type { Database, DatabaseConnection, Parameter, Result } from "mosaik/sqlite";

type Callback = (this: object, error: Error | null, rows?: unknown[]) => void;

interface KnexTransaction extends PromiseLike<unknown> {
  commit(...args: unknown[]): Promise<unknown>;
}

/** Knex's own `trx.commit()` resolves even if the commit has failed, and only the transaction's promise rejects. */
export function withCheckedCommit(transaction: KnexTransaction): KnexTransaction {
  const commit = transaction.commit.bind(transaction);
  transaction.commit = (...args) => {
    const checked = commit(...args).then(() => transaction);
    // A callback need not await its commit, because its caller gets the error.
    checked.catch(() => {});
    return checked;
  };
  return transaction;
}

export function sqlite3Of(db: Database): object {
  class Driver {
    readonly #connection: DatabaseConnection = db.connect();

    constructor(...args: unknown[]) {
      setImmediate(args.at(-1) as Callback, null);
    }

    all(sql: string, ...args: unknown[]): void {
      const params = (Array.isArray(args[0]) ? args[0] : []).map((one) => (one instanceof Date ? +one : (one ?? null)));
      const callback = args.findLast((one) => typeof one === "function") as Callback | undefined;
      this.#query(sql, params).then(
        ({ rows, changes, lastInsertRowid }) => callback?.call({ changes, lastID: lastInsertRowid }, null, rows),
        (error) =>
          callback?.call(
            {},
            Object.assign(new Error(error.message, { cause: error }), { code: error.details?.sqliteCode }),
          ),
      );
    }

    run(sql: string, ...args: unknown[]): void {
      this.all(sql, ...args);
    }

    close(callback?: Callback): void {
      void this.#connection.close().then(() => callback?.call({}, null));
    }

    async #query(sql: string, params: Parameter[]): Promise<Result> {
      try {
        const result = await this.#connection.query(sql, params);
        for (const row of result.rows)
          for (const [name, value] of Object.entries(row))
            if (value instanceof Uint8Array) row[name] = Buffer.from(value);
        return result;
      } catch (error) {
        // Knex returns the connection to its pool without a ROLLBACK.
        if (/^commit/i.test(sql) && this.#connection.isInTransaction) await this.#connection.query("ROLLBACK");
        throw error;
      }
    }
  }
  const sqlite3 = { Database: Driver, OPEN_READWRITE: 2, OPEN_CREATE: 4, verbose: (): object => sqlite3 };
  return sqlite3;
}
