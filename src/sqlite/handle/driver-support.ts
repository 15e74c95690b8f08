/** What the drivers for Knex and TypeORM share. Each imitates a native SQLite package on `db.connect()`. */
import { badOption, kindOf, LIMITS, MosaikError, parseNumber } from "../../env/index.ts";
import type { HandleParts } from "../calls/call-scope.ts";
import type { Database, DatabaseConnection } from "../types.ts";
import { findHandleParts } from "./database.ts";

/** The database, as a driver uses it. See `orm-scopes.ts` for the scopes. */
export class DriverHost {
  readonly #database: Database;
  readonly #parts: HandleParts | undefined;
  readonly #transactionTimeoutMs: number;

  /** @throws `bad-option` */
  constructor(database: Database, transactionTimeoutMs: unknown = LIMITS.sqlTransactionMs) {
    const ms = parseNumber(transactionTimeoutMs);
    if (typeof ms !== "number" || !(ms > 0))
      throw badOption("transactionTimeoutMs", `must be a positive number of milliseconds, got ${kindOf(ms)}`);
    this.#database = database;
    this.#parts = findHandleParts(database);
    this.#transactionTimeoutMs = ms;
  }

  connect(): DatabaseConnection {
    return this.#database.connect({ transactionTimeoutMs: this.#transactionTimeoutMs });
  }

  /** Logs each message once. */
  warn(message: string): void {
    this.#parts?.warnOnce(message);
  }

  /** @param work - begins a transaction, and calls the application inside of it */
  runScoped<T>(work: () => T, migrationMs?: number): T {
    return this.#parts === undefined ? work() : this.#parts.transactions.ormScopes.run(work, migrationMs);
  }

  /**
   * Lets `work` outlast the migrations of another process, which run once there, and once more when this member applies
   * them.
   */
  runMigrator<T>(work: () => T): T {
    return this.runScoped(work, 2 * this.#transactionTimeoutMs);
  }

  /** Waits for something that the caller's surrounding transaction may be holding. */
  waitOutside<T>(wait: Promise<T>): Promise<T> {
    const lock = this.#parts?.transactions.ormScopes.heldLock;
    if (lock === undefined) return wait;
    lock.onOutsideWait(wait);
    return wait.finally(() => lock.onOutsideEnd(wait));
  }
}

/** @throws `bad-option` */
export function checkDriverArguments(database: Database, options: unknown = {}): void {
  if (typeof database?.connect !== "function")
    throw badOption("database", `must be the result of \`openDatabase\`, got ${kindOf(database)}`);
  if (typeof options !== "object" || options === null)
    throw badOption("options", `must be an object, got ${kindOf(options)}`);
}

/**
 * Any version of a library is accepted if it has the methods that its driver needs.
 *
 * @throws `bad-option`
 */
export function requireMethods(
  { option, tested }: { readonly option: string; readonly tested: string },
  object: unknown,
  methods: readonly string[],
): void {
  const missing = methods.find((name) => typeof Reflect.get(Object(object), name) !== "function");
  if (missing !== undefined)
    throw badOption(option, `does not provide \`${missing}\`, which the driver needs: it is tested with ${tested}`);
}

export async function hasForeignKeys(connection: DatabaseConnection): Promise<boolean> {
  return (await connection.query("PRAGMA foreign_keys")).rows[0]?.["foreign_keys"] !== 0;
}

/**
 * Returns SQLite's own code and message, because applications parse them. Undefined if the error is not from SQLite.
 */
export function sqliteFailureOf(error: unknown): { readonly code: string; readonly message: string } | undefined {
  if (!MosaikError.is(error, "command-rejected")) return undefined;
  const code = error.details.sqliteCode;
  return typeof code === "string" ? { code, message: error.message.replace(/ \(command-rejected\)$/, "") } : undefined;
}
