/** The driver for Knex: its dialect for the `sqlite3` package, on `db.connect()`. It takes the library as an argument. */
import { badOption, kindOf, mosaikError } from "../../env/index.ts";
import type { Database } from "../types.ts";
import { checkDriverArguments, requireMethods } from "./driver-support.ts";
import { registerOrmTransaction } from "./orm-transactions.ts";
import { Sqlite3Connection } from "./sqlite3-connection.ts";

/** The parts of Knex that the driver uses. */
interface Client {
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
/** Inferring from the generic `knex` loses the defaults of its type parameters, but this method returns the plain type `Knex`. */
type KnexInstance<Inferred> =
  Inferred extends Record<"withUserParams", (params: never) => infer Plain> ? Plain : Inferred;

const LIBRARY = { option: "knex", tested: "Knex 3.3" };

/**
 * Returns a Knex instance for `database`. **Its transactions hold the writer lock**, like those of `db.connect()`, and
 * never run twice. As with SQLite, its pool has one connection by default.
 *
 * @param knex - from `knex`
 * @param options - those of `knex()`. `client` and `connection` are ignored, and `useNullAsDefault` defaults to true
 * @throws `bad-option`
 */
export function knexOf<Factory extends KnexFactory>(
  knex: Factory,
  database: Database,
  options?: KnexConfig<Factory>,
): KnexInstance<ReturnType<Factory>> {
  checkDriverArguments(database, options);
  const client = knexClientOf(knex, database);
  return knex({ ...(options as object), client } as never) as never;
}

/**
 * Returns the class behind `knexOf`, for a framework that calls `knex({ client })` itself. Its name is `Client_SQLite3`.
 *
 * @param knex - from the same copy of `knex` that the framework uses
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
  requireMethods(LIBRARY, client, ["_driver", "acquireRawConnection", "transaction"]);

  class MosaikClient extends (client.constructor as ClientClass) {
    constructor(config: object) {
      super({ useNullAsDefault: true, ...config, connection: { filename: ":memory:" } });
    }

    _driver(): object {
      return {};
    }

    async acquireRawConnection(): Promise<Sqlite3Connection> {
      return new Sqlite3Connection(database.connect());
    }

    override transaction(work: (trx: Transactor) => unknown, ...args: unknown[]): KnexTransaction {
      return withCheckedCommit(super.transaction((trx) => work(registerForOutbox(trx)), ...args));
    }
  }
  // Directus recognizes the dialect by this name, which a bundler must not change.
  return Object.defineProperty(MosaikClient, "name", { value: "Client_SQLite3" }) as never;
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
