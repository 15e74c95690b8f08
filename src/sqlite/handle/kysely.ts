/** The adapter for Kysely. It takes the library as an argument, so that mosaik does not depend on it. */
import { badOption, kindOf, type Wait, wrongCall } from "../../env/index.ts";
import type { Database, Parameter } from "../types.ts";
import { DatabaseHandle } from "./database.ts";
import { convertBlobs } from "./results.ts";

/** The parts of Kysely that the adapter uses. */
type KyselyModule = Record<
  "Kysely" | "SqliteAdapter" | "SqliteQueryCompiler" | "SqliteIntrospector",
  new (
    argument?: object,
  ) => object
>;
type Method = (...args: unknown[]) => object;
type Callback = (orm: object) => Promise<unknown>;
interface CompiledQuery {
  readonly sql: string;
  readonly parameters: readonly Parameter[];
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

/** The methods that return a new instance of Kysely, and those that return a new builder of a transaction. */
const DERIVING = [
  "withPlugin",
  "withoutPlugins",
  "withSchema",
  "withTables",
  "$extendTables",
  "$omitTables",
  "$pickTables",
];
const CONFIGURING = ["setIsolationLevel", "setAccessMode"];
const LAST_ID = ["SELECT last_insert_rowid() AS id"] as const;

/**
 * A Kysely instance whose `transaction().execute` is `database.transaction`, so its callback may run again: `kyselyOf<Kysely<Tables>>(kysely, db)`.
 *
 * `startTransaction` fails because it has no callback, and `Migrator` fails in favour of the option `migrations`. `stream` reads the whole result
 * first. An insert without `returning` reads its `insertId` with a second statement, so in a transaction it conflicts with other inserts into
 * that table. An upsert has no `insertId` if it updates, or if its id equals that of the previous insert in the transaction: use `returning`.
 * `destroy` leaves the database open.
 *
 * @param kysely - the whole module: `import * as kysely from "kysely"`
 * @param config - the options of `new Kysely`, without `dialect`
 */
export function kyselyOf<Orm>(kysely: object, database: Database, config?: object): Orm {
  const { Kysely, SqliteAdapter, SqliteQueryCompiler, SqliteIntrospector } = Object(kysely) as KyselyModule;
  if (typeof SqliteAdapter !== "function")
    throw badOption(
      "kysely",
      `must be the whole module, got ${kindOf(kysely)}: write \`import * as kysely from "kysely"\``,
    );
  if (typeof database?.query !== "function")
    throw badOption("database", `must be the result of \`openDatabase\`, got ${kindOf(database)}`);
  const adapter = { supportsMultipleConnections: { value: true }, acquireMigrationLock: { value: rejectMigrator } };
  const dialect = {
    createDriver: () => driverOf(database),
    createAdapter: () => Object.defineProperties(new SqliteAdapter(), adapter),
    createQueryCompiler: () => new SqliteQueryCompiler(),
    createIntrospector: (orm: object) =>
      wrap(new SqliteIntrospector(orm), "getTables", async (method, args) =>
        ((await method(...args)) as { name: string }[]).filter(({ name }) => !name.startsWith("_mosaik")),
      ),
  };
  return adapt(new Kysely({ ...config, dialect }), database) as Orm;
}

/** A driver cannot run a callback again, so this wraps the transactions of an instance, and of all that derive from it. */
function adapt(orm: object, database: Database): object {
  const adaptBuilder = (builder: object): object => {
    for (const name of CONFIGURING) wrap(builder, name, (method, args) => adaptBuilder(method(...args)));
    return wrap(builder, "execute", (method, [work, ...rest]) =>
      database.transaction(async () => method(reportingReturn(work as Callback, database), ...rest)),
    );
  };
  for (const name of DERIVING) wrap(orm, name, (method, args) => adapt(method(...args), database));
  wrap(orm, "transaction", (method) => adaptBuilder(method()));
  wrap(orm, "startTransaction", rejectControlledTransaction);
  return wrap(orm, "connection", (method) =>
    wrap(method(), "execute", (execute, [work, ...rest]) =>
      execute((inner: object) => (work as Callback)(adapt(inner, database)), ...rest),
    ),
  );
}

/** Kysely waits for a statement that the callback has not awaited, and then commits even if it has failed. */
function reportingReturn(work: Callback, database: Database): Callback {
  const level = DatabaseHandle.levelOf(database);
  return async (transaction) => {
    try {
      return await work(transaction);
    } finally {
      level?.onReturned();
    }
  };
}

/** Replaces a method of one object, if this version of Kysely has it. */
function wrap(object: object, name: string, wrapper: (method: Method, args: unknown[]) => object): object {
  const method: Method | undefined = Reflect.get(object, name)?.bind(object);
  if (method !== undefined) Reflect.set(object, name, (...args: unknown[]) => wrapper(method, args));
  return object;
}

function driverOf(database: Database): object {
  const nothing = async (): Promise<void> => {};
  return {
    init: nothing,
    destroy: nothing,
    releaseConnection: nothing,
    // Each is a new object, because Kysely modifies a connection to log its queries.
    acquireConnection: async () => ({
      executeQuery: (query: CompiledQuery, wait?: Wait) => execute(database, query, wait),
      async *streamQuery(query: CompiledQuery, _chunkSize: number, wait?: Wait) {
        yield await execute(database, query, wait);
      },
    }),
    // `database.transaction` commits and rolls back. Without it, the statements would run one by one.
    beginTransaction: async () => DatabaseHandle.levelOf(database) !== undefined || rejectControlledTransaction(),
    commitTransaction: nothing,
    rollbackTransaction: nothing,
  };
}

async function execute(
  database: Database,
  { sql, parameters, query }: CompiledQuery,
  wait: Wait | undefined,
): Promise<QueryResult> {
  const options = { signal: wait?.signal };
  if (query.kind !== "InsertQueryNode" || query.returning !== undefined || query.explain !== undefined) {
    const { rows, changes } = await database.query(sql, parameters, options);
    for (const row of rows) convertBlobs(row);
    return { rows, numAffectedRows: BigInt(changes) };
  }
  // An upsert that updates leaves the id of the transaction's previous insert.
  const before = query.onConflict?.updates === undefined ? [] : [LAST_ID];
  const results = await database.batch([...before, [sql, parameters], LAST_ID], options);
  const [last, insert, previous] = results.reverse();
  const id = BigInt(last?.rows[0]?.["id"] as number | bigint);
  const numAffectedRows = BigInt(insert?.changes ?? 0);
  const isNew = numAffectedRows > 0n && id !== BigInt((previous?.rows[0]?.["id"] ?? 0) as number | bigint);
  return { rows: [], numAffectedRows, insertId: isNew ? id : undefined };
}

function rejectControlledTransaction(): never {
  const fix = "write `transaction().execute(async (trx) => { ... })`";
  throw wrongCall("transaction", `a transaction needs a callback, because it runs again after a conflict: ${fix}`);
}

function rejectMigrator(): never {
  const fix = "pass the SQL to `openDatabase` as `migrations`. `compile().sql` returns it for a schema builder";
  throw wrongCall(
    "migrations",
    `Kysely's \`Migrator\` is not supported, because several members could run it concurrently: ${fix}`,
  );
}
