/**
 * Kysely's driver. Its connections are only names for where statements go: the database, a callback's transaction, or a
 * real connection.
 */
import type { Wait } from "../../env/index.ts";
import { LAST_ID } from "../calls/arguments.ts";
import { convertBlobs, rejection } from "../calls/results.ts";
import type { Database, DatabaseConnection, Parameter, Queryable } from "../types.ts";

interface CompiledQuery {
  readonly sql: string;
  readonly parameters: readonly Parameter[];
  readonly queryId?: object;
  readonly query: {
    readonly kind: string;
    readonly returning?: unknown;
    readonly explain?: unknown;
    readonly onConflict?: { readonly updates?: unknown };
  };
}
interface QueryResult {
  readonly rows: unknown[];
  readonly numAffectedRows: bigint;
  readonly insertId?: bigint | undefined;
}

export type Target = Pick<Queryable, "query" | "batch">;

/** Building an index takes long. Other writes wait meanwhile, as they do for the database's own migrations. */
const MIGRATOR = { transactionTimeoutMs: 600_000 } as const;
/** Enough to rebuild and check the tables of a database of about a gigabyte. */
const MIGRATOR_STEPS = { maxSteps: 2_000_000_000 } as const;
const NESTED = "kysely";

/** Kysely modifies a connection to log its queries, so each use gets a new one. */
export class DriverConnection {
  target: Target;
  /** This connection outlasts a transaction, because it belongs to `connection()`. */
  isShared = false;
  /** Defined while `Migrator` or `startTransaction` uses it. */
  connection: DatabaseConnection | undefined;
  /** The connection's transaction is a savepoint in that of `Migrator`. */
  #isNested = false;
  /** Whether a statement since the start of the migrations may have changed something. */
  #mayHaveWritten = false;
  readonly #database: Database;
  readonly #root: Target;

  constructor(database: Database, root: Target) {
    this.#database = database;
    this.target = this.#root = root;
  }

  executeQuery(query: CompiledQuery, wait?: Wait): Promise<QueryResult> {
    this.#mayHaveWritten ||= query.query.kind !== "SelectQueryNode";
    return execute(this.target, query, wait);
  }

  async *streamQuery(query: CompiledQuery, _chunkSize: number, wait?: Wait): AsyncGenerator<QueryResult, void, void> {
    yield await this.executeQuery(query, wait);
  }

  /** @param tx - of the callback that this transaction is for. Without one, it uses a connection */
  async begin(tx: Queryable | undefined, isReadOnly: boolean): Promise<void> {
    if (tx !== undefined) this.target = tx;
    else if (this.connection === undefined) await this.#connect({ readOnly: isReadOnly }, () => this.#send("begin"));
    else {
      await this.run("savepoint", NESTED);
      this.#isNested = true;
    }
  }

  /** `database.transaction` commits and rolls back a callback's transaction by itself. */
  async end(isCommit: boolean): Promise<void> {
    if (this.#isNested) {
      if (!isCommit) await this.run("rollback to", NESTED);
      await this.run("release", NESTED);
      this.#isNested = false;
      return;
    }
    if (this.connection !== undefined && (isCommit || this.connection.isInTransaction))
      await this.#send(isCommit ? "commit" : "rollback");
    await this.release();
  }

  async run(command: string, savepoint: string): Promise<void> {
    await this.#send(`${command} "${savepoint.replaceAll('"', '""')}"`);
  }

  /**
   * All migrations of a run are one transaction with the writer lock, so members cannot run them twice. It could not
   * turn foreign keys off later.
   */
  startMigrations(): Promise<void> {
    return this.#connect(MIGRATOR, async (connection) => {
      await connection.query("PRAGMA foreign_keys = OFF");
      await connection.query("BEGIN", [], MIGRATOR_STEPS);
      this.#mayHaveWritten = false;
    });
  }

  async endMigrations(): Promise<void> {
    const { connection } = this;
    if (connection === undefined) return;
    try {
      // The check reads the whole database, and services run their migrator at every start.
      const [orphan] = this.#mayHaveWritten ? (await connection.query("PRAGMA foreign_key_check")).rows : [];
      if (orphan === undefined) return void (await connection.query("COMMIT"));
      const text = `FOREIGN KEY constraint failed: ${orphan["table"]} refers to a missing row of ${orphan["parent"]}`;
      throw rejection("foreign-key", text, "SQLITE_CONSTRAINT_FOREIGNKEY");
    } finally {
      await this.release();
    }
  }

  /**
   * Unless it is shared, it keeps its target, so that a late statement fails instead of running outside of its
   * transaction.
   */
  async release(): Promise<void> {
    const { connection } = this;
    this.connection = undefined;
    if (this.isShared) this.target = this.#root;
    await connection?.close();
  }

  async #connect(
    options: Parameters<Database["connect"]>[0],
    start: (connection: DatabaseConnection) => Promise<void>,
  ): Promise<void> {
    const { target } = this;
    this.target = this.connection = this.#database.connect(options);
    try {
      await start(this.connection);
    } catch (cause) {
      await this.release();
      this.target = target;
      throw cause;
    }
  }

  /** Goes through `executeQuery`, so that Kysely logs the statement, as it does with its own drivers. */
  async #send(sql: string): Promise<void> {
    const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
    await this.executeQuery({ sql, parameters: [], query, queryId: { queryId: sql } });
  }
}

/** @param takeTransaction - returns the callback's transaction that Kysely is about to begin, if there is one */
export function driverOf(database: Database, root: Target, takeTransaction: () => Queryable | undefined): object {
  const nothing = async (): Promise<void> => {};
  return {
    init: nothing,
    destroy: nothing,
    acquireConnection: async () => new DriverConnection(database, root),
    releaseConnection: (connection: DriverConnection) => connection.release(),
    beginTransaction: (connection: DriverConnection, { accessMode }: { readonly accessMode?: string }) =>
      connection.begin(takeTransaction(), accessMode === "read only"),
    commitTransaction: (connection: DriverConnection) => connection.end(true),
    rollbackTransaction: (connection: DriverConnection) => connection.end(false),
    savepoint: (connection: DriverConnection, name: string) => connection.run("savepoint", name),
    rollbackToSavepoint: (connection: DriverConnection, name: string) => connection.run("rollback to", name),
    releaseSavepoint: (connection: DriverConnection, name: string) => connection.run("release", name),
  };
}

/** The connection of a Kysely transaction, or of the instance that `connection()` passes. */
export function connectionOf(orm: object): Promise<DriverConnection> {
  type Executor = { provideConnection(use: (connection: unknown) => unknown): Promise<DriverConnection> };
  return (orm as { getExecutor(): Executor }).getExecutor().provideConnection(async (connection) => connection);
}

async function execute(
  target: Target,
  { sql, parameters, query }: CompiledQuery,
  wait: Wait | undefined,
): Promise<QueryResult> {
  const options = { signal: wait?.signal };
  if (query.kind !== "InsertQueryNode" || query.returning !== undefined || query.explain !== undefined) {
    const { rows, changes } = await target.query(sql, parameters, options);
    for (const row of rows) convertBlobs(row);
    return { rows, numAffectedRows: BigInt(changes) };
  }
  // An upsert that updates leaves the id of the transaction's previous insert.
  const before = query.onConflict?.updates === undefined ? [] : [LAST_ID];
  const results = await target.batch([...before, [sql, parameters], LAST_ID], options);
  const [last, insert, previous] = results.reverse();
  const id = BigInt(last?.rows[0]?.["id"] as number | bigint);
  const numAffectedRows = BigInt(insert?.changes ?? 0);
  const isNew = numAffectedRows > 0n && id !== BigInt((previous?.rows[0]?.["id"] ?? 0) as number | bigint);
  return { rows: [], numAffectedRows, insertId: isNew ? id : undefined };
}
