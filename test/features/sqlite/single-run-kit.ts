/** The same transaction on the database and in each ORM, and orders whose callbacks count their runs. */
import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import * as kysely from "kysely";
import { type Database, drizzleOf, kyselyOf, type OrmOptions, type Queryable } from "../../../src/sqlite/index.ts";

export type Run = (text: string) => Promise<unknown[]>;
export interface Orm {
  readonly root: Run;
  transaction<T>(work: (run: Run) => Promise<T>): Promise<T>;
  readOnly<T>(work: (run: Run) => Promise<T>): Promise<T>;
}

export const ORMS = {
  plain(db: Database, options?: OrmOptions): Orm {
    const on =
      (target: Queryable): Run =>
      async (text) =>
        (await target.query(text)).rows;
    return {
      root: on(db),
      transaction: (work) => db.transaction((tx) => work(on(tx)), options),
      readOnly: (work) => db.transaction((tx) => work(on(tx)), { ...options, readOnly: true }),
    };
  },
  Drizzle(db: Database, options?: OrmOptions): Orm {
    const orm = drizzleOf(drizzle, db, options);
    return {
      root: async (text) => orm.all(sql.raw(text)),
      transaction: (work) => orm.transaction((tx) => work(async (text) => tx.all(sql.raw(text)))),
      readOnly: (work) =>
        orm.transaction((tx) => work(async (text) => tx.all(sql.raw(text))), { accessMode: "read only" }),
    };
  },
  Kysely(db: Database, options?: OrmOptions): Orm {
    const orm = kyselyOf<kysely.Kysely<object>>(kysely, db, options);
    return {
      root: runnerOf(orm),
      transaction: (work) => orm.transaction().execute((tx) => work(runnerOf(tx))),
      readOnly: (work) =>
        orm
          .transaction()
          .setAccessMode("read only")
          .setIsolationLevel("serializable")
          .execute((tx) => work(runnerOf(tx))),
    };
  },
};

export function runnerOf(orm: kysely.Kysely<object>): Run {
  return async (text) => (await kysely.sql.raw(text).execute(orm)).rows;
}

export const AUDIT = "INSERT INTO log VALUES (NULL)";

/** Conflicts with every other increment that commits during `between`. */
export async function increment(run: Run, between: () => Promise<unknown>): Promise<void> {
  const [{ n }] = (await run("SELECT n FROM counter")) as [{ n: number }];
  await between();
  await run(`UPDATE counter SET n = ${n + 1}`);
}

/**
 * Starts increments concurrently, spread over the databases and `ORMS`.
 *
 * @returns the runs of all callbacks
 */
export async function incrementAll(
  dbs: readonly Database[],
  count: number,
  between: (orm: Orm, db: Database) => Promise<unknown>,
): Promise<number> {
  const styles = Object.values(ORMS);
  let runs = 0;
  const start = (_: unknown, at: number): Promise<void> => {
    const db = dbs[at % dbs.length] as Database;
    const orm = (styles[Math.floor(at / dbs.length) % styles.length] as typeof ORMS.plain)(db);
    return orm.transaction((run) => {
      runs++;
      return increment(run, () => between(orm, db));
    });
  };
  await Promise.all(Array.from({ length: count }, start));
  return runs;
}

export async function totalsOf(db: Database): Promise<unknown> {
  return (await db.query("SELECT n AS counter, (SELECT count(*) FROM log) AS audits FROM counter")).rows[0];
}
