/** The part of the `sqlite3` package's `Database` that Knex and the hooks of its pool use. */
import { types } from "node:util";
import { convertBlobs } from "../calls/results.ts";
import { boundaryOf } from "../text/index.ts";
import type { DatabaseConnection, Parameter, Result } from "../types.ts";
import { CascadeGuard } from "./cascade-guard.ts";
import { sqliteFailureOf } from "./driver-support.ts";

type Callback = (this: unknown, error: unknown, value?: unknown) => void;

const ERROR_NUMBERS: Readonly<Record<string, number>> = {
  SQLITE_ERROR: 1,
  SQLITE_ABORT: 4,
  SQLITE_BUSY: 5,
  SQLITE_LOCKED: 6,
  SQLITE_READONLY: 8,
  SQLITE_INTERRUPT: 9,
  SQLITE_FULL: 13,
  SQLITE_TOOBIG: 18,
  SQLITE_CONSTRAINT: 19,
  SQLITE_MISMATCH: 20,
  SQLITE_AUTH: 23,
  SQLITE_RANGE: 25,
};

export class Sqlite3Connection {
  readonly connection: DatabaseConnection;
  readonly #guard: CascadeGuard;

  constructor(connection: DatabaseConnection) {
    this.connection = connection;
    this.#guard = new CascadeGuard(connection);
  }

  all(sql: string, ...args: unknown[]): void {
    this.#call(sql, args, ({ rows }) => rows);
  }

  get(sql: string, ...args: unknown[]): void {
    this.#call(sql, args, ({ rows }) => rows[0]);
  }

  run(sql: string, ...args: unknown[]): void {
    this.#call(sql, args, () => undefined);
  }

  exec(script: string, callback: Callback = throwIfFailed): void {
    this.connection.exec(script).then(
      () => callback(null),
      (cause: unknown) => callback(errorOf(cause)),
    );
  }

  close(callback: Callback = throwIfFailed): void {
    this.connection.close().then(() => callback(null), callback);
  }

  /** @param args - the parameters, in an array or one by one, and then an optional callback */
  #call(sql: string, args: unknown[], pick: (result: Result) => unknown): void {
    const callback = typeof args.at(-1) === "function" ? (args.pop() as Callback) : throwIfFailed;
    const given: unknown[] = args.length > 1 ? args : args[0] === undefined ? [] : args.flat();
    const params = given.map((value) => (types.isDate(value) ? value.getTime() : (value ?? null)));
    this.#query(sql, params as Parameter[]).then(
      (result) => callback.call({ changes: result.changes, lastID: result.lastInsertRowid }, null, pick(result)),
      (cause: unknown) => callback(errorOf(cause)),
    );
  }

  async #query(sql: string, params: Parameter[]): Promise<Result> {
    const { connection } = this;
    try {
      const result = await this.#guard.query(sql, params);
      for (const row of result.rows) convertBlobs(row);
      return result;
    } catch (cause) {
      // After a failed commit, Knex returns the connection to its pool without a ROLLBACK.
      if (connection.isInTransaction && boundaryOf(sql)?.type === "commit") await connection.query("ROLLBACK");
      throw cause;
    }
  }
}

/** As in `sqlite3`, the error of a call without a callback is unhandled. */
function throwIfFailed(error: unknown): void {
  if (error !== null) throw error;
}

/**
 * Always a new error, because Knex adds the statement to its message, and several calls may fail with the same cause.
 */
function errorOf(cause: unknown): Error {
  const failure = sqliteFailureOf(cause);
  if (failure === undefined) {
    const { message, code, outcome } = cause as Error & { code?: string; outcome?: string };
    return Object.assign(new Error(message, { cause }), { code, outcome });
  }
  const code = failure.code.split("_", 2).join("_");
  return Object.assign(new Error(`${code}: ${failure.message}`, { cause }), { errno: ERROR_NUMBERS[code], code });
}
