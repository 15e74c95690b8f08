/**
 * The driver for TypeORM. Its usual driver, better-sqlite3, is synchronous, so this imitates the asynchronous
 * `expo-sqlite` package, and returns the results and errors of better-sqlite3.
 */
import { atEndOfTurn, badOption, kindOf, mosaikError, wrongCall } from "../../env/index.ts";
import { convertBlobs, objectsOf } from "../calls/results.ts";
import type { Database, DatabaseConnection, Parameter, Value } from "../types.ts";
import { checkDriverArguments, DriverHost, hasForeignKeys, requireMethods, sqliteFailureOf } from "./driver-support.ts";
import { queryableOf, registerOrmTransaction } from "./orm-transactions.ts";
import { type MigrationRunner, type MigrationSource, TypeormMigrations } from "./typeorm-migrations.ts";
import { type RunnerResult, type UpsertSource, Upserts } from "./typeorm-upserts.ts";

/** The parts of TypeORM that the driver uses. */
interface Source extends MigrationSource, UpsertSource {
  readonly manager: Manager;
  readonly driver: UpsertSource["driver"] & {
    /** Exists from `initialize` until `destroy`. */
    readonly databaseConnection?: object;
    createQueryRunner(): Runner;
    normalizeType(column: { type?: unknown }): string;
  };
  createQueryRunner(mode?: string): Runner;
  createEntityManager(runner?: Runner): Manager;
}
type Manager = Record<string, (...args: unknown[]) => unknown>;
interface Runner extends MigrationRunner {
  readonly isTransactionActive: boolean;
  isReleased: boolean;
  readonly manager: Manager;
  query(sql: string, params?: unknown, isStructured?: boolean): Promise<unknown>;
}
type RunnerClass = new (driver: object) => Runner;

/** What the runners of one data source share. */
interface RunnerParts {
  readonly host: DriverHost;
  readonly upserts: Upserts;
  /** The connections that `destroy` has to roll back. */
  readonly inTransaction: Set<DatabaseConnection>;
}

const LIBRARY = { option: "DataSource", tested: "TypeORM 0.3.31 and 1.1" };
const DRIVER_METHODS = ["createQueryRunner", "normalizeType", "createGeneratedMap", "isReturningSqlSupported"];
/**
 * The methods of a manager that call the application inside a transaction: through a callback, or through subscribers.
 */
const TRANSACTIONAL_METHODS = ["transaction", "save", "remove", "softRemove", "recover"];
/** The options of TypeORM's native SQLite drivers. */
const IGNORED_OPTIONS =
  /^(prepareDatabase|readonly|key|flags|fileMustExist|timeout|busyTimeout|busyErrorRetry|verbose|enableWAL|nativeBinding|statementCacheSize)$/;
/** More about each statement, by its rows, which are all that TypeORM passes on. */
const OUTCOMES = /* @__PURE__ */ new WeakMap<object, { rowid: number | bigint; hasColumns: boolean }>();

/**
 * Returns a TypeORM data source for `database`, which you still have to `initialize()`. Each query runner has its own
 * connection. **Its transactions hold the writer lock**, like those of `db.connect()`, and never run twice.
 *
 * @param DataSource - from `typeorm`
 * @param options - those of `new DataSource`. `type`, `database` and `driver` are ignored.
 * `transactionTimeoutMs` limits each transaction, including the one that all pending migrations share. Default: 30,000
 * @throws `bad-option`
 */
export function typeormOf<Class extends new (options: never) => object>(
  DataSource: Class,
  database: Database,
  options?: Partial<ConstructorParameters<Class>[0]> & { readonly transactionTimeoutMs?: number | undefined },
): Class extends new (options: never) => infer Instance ? Instance : never {
  if (typeof DataSource !== "function")
    throw badOption("DataSource", `must be the class \`DataSource\` of "typeorm", got ${kindOf(DataSource)}`);
  checkDriverArguments(database, options);
  requireMethods(LIBRARY, DataSource.prototype, ["createQueryRunner", "createEntityManager", "runMigrations"]);
  const host = new DriverHost(database, options?.transactionTimeoutMs);
  for (const [name, value] of Object.entries(options ?? {}))
    if (value && IGNORED_OPTIONS.test(name))
      host.warn(`\`typeormOf\` ignores the option \`${name}\`, because it uses no native SQLite driver: remove it`);
  const inTransaction = new Set<DatabaseConnection>();
  const closeAsync = async (): Promise<void> => {
    await Promise.all([...inTransaction].map((connection) => connection.close()));
    inTransaction.clear();
    migrations.close();
  };
  // TypeORM uses this shared connection only to turn foreign keys on, which they are already.
  const expo = { openDatabaseAsync: async () => ({ runAsync: async () => {}, closeAsync }) };
  const source = new DataSource({ ...options, type: "expo", database: "mosaik", driver: expo } as never) as Source;
  const { driver, createQueryRunner } = source;
  requireMethods(LIBRARY, driver, DRIVER_METHODS);
  const shared = driver.createQueryRunner();
  requireMethods(LIBRARY, shared, ["connect", "query", "release", "beforeMigration", "afterMigration"]);
  const upserts = new Upserts(source);
  const OwnRunner = runnerClassOf(shared.constructor as RunnerClass, source, { host, upserts, inTransaction });
  // TypeORM shares one runner for SQLite, on which concurrent transactions would mix.
  driver.createQueryRunner = () => new OwnRunner(driver);
  source.createQueryRunner = (mode) => {
    const runner = createQueryRunner.call(source, mode);
    upserts.watchMerges(runner.manager);
    registerOrmTransaction(runner.manager, queryableOf(runner));
    return runner;
  };
  const { normalizeType } = driver;
  driver.normalizeType = (column) => (column.type === Buffer ? "blob" : normalizeType.call(driver, column));
  const migrations = new TypeormMigrations(source, host);
  const { createEntityManager } = source;
  source.createEntityManager = (runner) => addScopes(createEntityManager.call(source, runner), host, migrations);
  addScopes(source.manager, host, migrations);
  return source as never;
}

function addScopes(manager: Manager, host: DriverHost, migrations: TypeormMigrations): Manager {
  const prototype: Manager = Object.getPrototypeOf(manager);
  for (const name of TRANSACTIONAL_METHODS)
    manager[name] = function (...args) {
      return migrations.runInTurn(() => host.runScoped(() => prototype[name]?.apply(this, args)));
    };
  return manager;
}

function runnerClassOf(
  Base: RunnerClass,
  { driver }: Source,
  { host, upserts, inTransaction }: RunnerParts,
): RunnerClass {
  return class extends Base {
    readonly #connection = host.connect();
    readonly #execute = executorOf(this.#connection);
    /** TypeORM leaves foreign keys off if a migration fails, and an error from `release` would hide that failure. */
    #isMigrating = false;

    constructor(owner: object) {
      super(owner);
      registerOrmTransaction(this, this.#connection);
    }

    async connect(): Promise<object> {
      if (driver.databaseConnection === undefined)
        throw mosaikError("closed", "the data source is not open: call `initialize()`", { outcome: "not-applied" });
      const connection = this.#connection;
      const track = () =>
        connection.isInTransaction ? inTransaction.add(connection) : inTransaction.delete(connection);
      return {
        prepareAsync: async (sql: string) => ({
          executeAsync: (params?: Parameter[]) => this.#execute(sql, params).finally(track),
          finalizeAsync: async () => {},
        }),
      };
    }

    override async query(sql: string, params?: unknown, isStructured = false): Promise<unknown> {
      const send = async (text: string): Promise<RunnerResult> => {
        const result = (await super.query(text, params, true)) as RunnerResult;
        // For Expo, TypeORM goes by a statement's first words, and so drops the rows of an `INSERT` with `RETURNING`.
        const outcome = OUTCOMES.get(result.records);
        // A `RETURNING` that only mosaik has added must not show.
        result.raw = outcome?.hasColumns && text === sql ? result.records : outcome?.rowid;
        return result;
      };
      return isStructured ? await upserts.run(sql, send) : (await send(sql)).raw;
    }

    override beforeMigration(): Promise<void> {
      this.#isMigrating = true;
      return super.beforeMigration();
    }

    override async afterMigration(): Promise<void> {
      await super.afterMigration();
      this.#isMigrating = false;
    }

    override async release(): Promise<void> {
      if (this.isReleased) return;
      // An entity's lazy relations use the runner that loaded it, unless that is marked as released.
      this.isReleased = true;
      try {
        if (!this.isTransactionActive && !this.#isMigrating) await checkNothingIsLeft(this.#connection);
      } finally {
        await this.#connection.close();
        inTransaction.delete(this.#connection);
      }
    }
  };
}

/**
 * Each `query` of a data source has its own runner, so the next statement would silently run without this one's
 * transaction or pragma.
 */
async function checkNothingIsLeft(connection: DatabaseConnection): Promise<void> {
  if (connection.isInTransaction)
    throw wrongCall("sql", "a transaction cannot outlast its query runner: use `transaction()` instead of BEGIN");
  if (!(await hasForeignKeys(connection)))
    throw wrongCall(
      "sql",
      "`PRAGMA foreign_keys = OFF` cannot outlast its query runner: run all statements on one `createQueryRunner()`, and turn the keys on before `release()`",
    );
}

/**
 * Rejects statements during a rollback. If one call of a `Promise.all` fails, the others continue, and each would
 * commit on its own.
 */
function executorOf(connection: DatabaseConnection): (sql: string, params?: Parameter[]) => Promise<object> {
  let isRollingBack = false;
  return async (sql, params) => {
    if (isRollingBack) throw wrongCall("sql", "this statement's transaction has been rolled back");
    if (sql !== "ROLLBACK") return execute(connection, sql, params);
    isRollingBack = true;
    try {
      return await execute(connection, sql, params);
    } finally {
      await new Promise<void>(atEndOfTurn);
      isRollingBack = false;
    }
  };
}

async function execute(connection: DatabaseConnection, sql: string, params?: Parameter[]): Promise<object> {
  try {
    const values = params?.map((value) => value ?? null);
    const {
      rows,
      columns = [],
      changes,
      lastInsertRowid,
    } = await connection.query<Value[]>(sql, values, { arrays: true });
    for (const row of rows) convertBlobs(row);
    const records = objectsOf(columns, rows);
    OUTCOMES.set(records, { rowid: lastInsertRowid ?? 0, hasColumns: columns.length > 0 });
    return { changes, lastInsertRowId: lastInsertRowid, getAllAsync: async () => records };
  } catch (cause) {
    const failure = sqliteFailureOf(cause);
    if (failure === undefined) throw cause;
    throw Object.assign(new Error(failure.message, { cause }), { name: "SqliteError", code: failure.code });
  }
}
