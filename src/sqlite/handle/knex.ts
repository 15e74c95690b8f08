/**
 * The driver for Knex: its dialect for the `sqlite3` package, on `db.connect()`. It takes the library as an argument.
 */
import { badOption, kindOf, mosaikError } from "../../env/index.ts";
import type { Database } from "../types.ts";
import { checkDriverArguments, DriverHost, requireMethods } from "./driver-support.ts";
import { registerOrmTransaction } from "./orm-transactions.ts";
import { Sqlite3Connection } from "./sqlite3-connection.ts";

/** The parts of Knex that the driver uses. */
interface Config {
  readonly transactionTimeoutMs?: unknown;
  readonly wrapIdentifier?: unknown;
  readonly connection?: { readonly mosaikClient?: ClientClass };
}
interface Client {
  readonly config: Config;
  readonly transacting?: boolean;
  initializeDriver(): void;
  acquireConnection(): Promise<unknown>;
  _query(connection: unknown, query: { sql: string }): Promise<unknown>;
  transaction(work: (trx: Transactor) => unknown, ...args: unknown[]): KnexTransaction;
}
interface Transactor {
  readonly client: { acquireConnection(): Promise<Sqlite3Connection> };
  isCompleted(): boolean;
}
interface KnexTransaction extends PromiseLike<unknown> {
  commit(...args: unknown[]): Promise<unknown>;
}
type ClientClass = new (config: object) => Client;
type KnexFactory = (config: never) => unknown;
type KnexConfig<Factory extends KnexFactory> = Exclude<Parameters<Factory>[0], string>;
/**
 * Inferring from the generic `knex` loses the defaults of its type parameters, but this method returns the plain type
 * `Knex`.
 */
type KnexInstance<Inferred> =
  Inferred extends Record<"withUserParams", (params: never) => infer Plain> ? Plain : Inferred;

const LIBRARY = { option: "knex", tested: "Knex 3.3" };
const CLIENT_METHODS = [
  "_driver",
  "_query",
  "acquireConnection",
  "acquireRawConnection",
  "initializeDriver",
  "transaction",
];
/**
 * If `adoptCopies` misses a copy of `client.config`, as in a second installation of Knex, `sqlite3` rejects this flag
 * instead of writing to memory.
 */
const CONNECTION = { filename: ":memory:", flags: ["of mosaik (create this instance with `knexOf`)"] };
/** The prototypes that `adoptCopies` has changed. */
const ADOPTING = /* @__PURE__ */ new WeakSet<Client>();
const LOCK_ROW = /^insert into (.+) \(`is_locked`\) values \(\?\)$/;

/**
 * Returns a Knex instance for `database`. **Its transactions hold the writer lock**, like those of `db.connect()`, and
 * never run twice. As with SQLite, its pool has one connection by default.
 *
 * @param knex - from `knex`
 * @param options - those of `knex()`. `client` and `connection` are ignored, and `useNullAsDefault` defaults to true.
 * `transactionTimeoutMs` limits each transaction, including the one that all pending migrations share. Default: 30,000
 * @throws `bad-option`
 */
export function knexOf<Factory extends KnexFactory>(
  knex: Factory,
  database: Database,
  options?: KnexConfig<Factory> & { readonly transactionTimeoutMs?: number | undefined },
): KnexInstance<ReturnType<Factory>> {
  checkDriverArguments(database, options);
  const client = knexClientOf(knex, database);
  return knex({ ...(options as object), client } as never) as never;
}

/**
 * Returns the class behind `knexOf`, for code that calls `knex({ client })` itself. Its name is `Client_SQLite3`.
 *
 * @param knex - from the same copy of `knex` that this code uses
 * @throws `bad-option`
 */
export function knexClientOf<Factory extends KnexFactory>(
  knex: Factory,
  database: Database,
): KnexConfig<Factory> extends { client?: infer Class } ? Exclude<Class, string | undefined> : never {
  if (typeof knex !== "function") throw badOption("knex", `must be the default export of "knex", got ${kindOf(knex)}`);
  checkDriverArguments(database);
  // Without a `connection`, Knex loads no native package and starts no pool.
  const { client } = Object(knex({ client: "sqlite3", useNullAsDefault: true } as never)) as { client: Client };
  requireMethods(LIBRARY, client, CLIENT_METHODS);
  adoptCopies(Object.getPrototypeOf(client));
  // Knex clones a client without its constructor, so only `config` can hold settings.
  const hostOf = (config: Config): DriverHost => new DriverHost(database, config.transactionTimeoutMs);

  class MosaikClient extends (client.constructor as ClientClass) {
    constructor({ wrapIdentifier, ...config }: Config) {
      // This validates the timeout before the pool starts.
      hostOf(config);
      super({
        useNullAsDefault: true,
        ...config,
        wrapIdentifier: wrapIdentifier ?? undefined,
        // Migrations branch on this name.
        client: "sqlite3",
        connection: { ...CONNECTION, mosaikClient: new.target },
      });
    }

    _driver(): object {
      return {};
    }

    async acquireRawConnection(): Promise<Sqlite3Connection> {
      return new Sqlite3Connection(hostOf(this.config).connect());
    }

    override acquireConnection(): Promise<unknown> {
      return hostOf(this.config).waitOutside(super.acquireConnection());
    }

    override _query(connection: unknown, query: { sql: string }): Promise<unknown> {
      if (!isMigrator(this)) return super._query(connection, query);
      query.sql = makeIdempotent(query.sql);
      return hostOf(this.config).runMigrator(() => super._query(connection, query));
    }

    override transaction(work: (trx: Transactor) => unknown, ...args: unknown[]): KnexTransaction {
      const begin = (): KnexTransaction => super.transaction((trx) => work(registerForOutbox(trx)), ...args);
      const host = hostOf(this.config);
      return withCheckedCommit(isMigrator(this) ? host.runMigrator(begin) : host.runScoped(begin));
    }
  }
  // Some libraries recognize the dialect by this name, which a bundler must not change.
  return Object.defineProperty(MosaikClient, "name", { value: "Client_SQLite3" }) as never;
}

/**
 * `config.client` must be "sqlite3", so for a copy of that config, Knex constructs its own client. Just before that
 * would load the `sqlite3` package, this turns it into a client of the class that the copy's `connection` names. All
 * other clients stay as they are.
 */
function adoptCopies(prototype: Client): void {
  if (ADOPTING.has(prototype)) return;
  ADOPTING.add(prototype);
  const { initializeDriver } = prototype;
  function adopt(this: Client): void {
    const own = this.config.connection?.mosaikClient;
    if (own !== undefined && Object.getPrototypeOf(this) === prototype) Object.setPrototypeOf(this, own.prototype);
    initializeDriver.call(this);
  }
  Object.defineProperty(prototype, "initializeDriver", { value: adopt, writable: true, configurable: true });
}

/** Knex's migrator works on a clone of the client, whose `wrapIdentifier` is null except while a migration runs. */
function isMigrator({ config, transacting }: Client): boolean {
  return config.wrapIdentifier === null && transacting !== true;
}

/**
 * The migrator creates its tables and its lock's row without a lock, so processes that start together would each create
 * them.
 */
function makeIdempotent(sql: string): string {
  return sql
    .replace(/^create table (?=`.*`(migration_time|is_locked)` \w+\)$)/, "create table if not exists ")
    .replace(LOCK_ROW, "insert into $1 (`is_locked`) select ? where not exists (select 1 from $1)");
}

function registerForOutbox(trx: Transactor): Transactor {
  return registerOrmTransaction(trx, {
    async query(sql, params, options) {
      const { connection } = await trx.client.acquireConnection();
      // The connection is back in the pool then, where the statement would commit by itself.
      if (trx.isCompleted()) throw mosaikError("closed", "the transaction has ended", { outcome: "not-applied" });
      return connection.query(sql, params, options);
    },
  });
}

/** Knex's own `trx.commit()` resolves even if the commit has failed, and only the transaction's promise rejects. */
function withCheckedCommit(transaction: KnexTransaction): KnexTransaction {
  const commit = transaction.commit.bind(transaction);
  transaction.commit = (...args) => {
    const checked = commit(...args).then(() => transaction);
    // A callback need not await its commit, because its caller gets the error.
    checked.catch(() => {});
    return checked;
  };
  return transaction;
}
