// TypeORM on `db.connect()`. Its driver for better-sqlite3 is synchronous, so this imitates the asynchronous `expo-sqlite` package.
import type { Database, DatabaseConnection, Parameter } from "mosaik/sqlite";

interface QueryRunner {
  isReleased: boolean;
  isTransactionActive: boolean;
  connect(): Promise<object>;
  release(): Promise<void>;
}

/** @param options - those of `new DataSource`, without `type` and `database` */
export function dataSourceOf<Source extends { driver: { createQueryRunner(mode: "master"): QueryRunner } }>(
  DataSource: new (options: never) => Source,
  db: Database,
  options: object,
): Source {
  const expo = { openDatabaseAsync: async () => expoOf(db.connect()) };
  const source = new DataSource({ ...options, type: "expo", database: "mosaik", driver: expo } as never);
  const { driver } = source;
  const Runner = driver.createQueryRunner("master").constructor as new (driver: object) => QueryRunner;
  // TypeORM shares one connection for SQLite, on which concurrent transactions would mix.
  driver.createQueryRunner = () => {
    const connection = db.connect();
    const runner = new Runner(driver);
    return Object.assign(runner, {
      connect: async () => expoOf(connection),
      release: async () => {
        // An entity's lazy relations use the runner that loaded it, unless that is marked as released.
        runner.isReleased = true;
        const isForgotten = connection.isInTransaction && !runner.isTransactionActive;
        await connection.close();
        // Each `query` of a data source has its own runner, so the statements after a bare BEGIN would commit one by one.
        if (isForgotten)
          throw new Error("a transaction cannot outlast its query runner: use `transaction()` instead of BEGIN");
      },
    });
  };
  return source;
}

function expoOf(connection: DatabaseConnection): object {
  const run = async (sql: string, params?: Parameter[]) => {
    const { rows, changes, lastInsertRowid } = await connection.query(sql, params);
    return { changes, lastInsertRowId: lastInsertRowid, getAllAsync: async () => rows };
  };
  return {
    runAsync: run,
    prepareAsync: async (sql: string) => ({
      executeAsync: (params?: Parameter[]) => run(sql, params),
      finalizeAsync: async () => {},
    }),
    closeAsync: () => connection.close(),
  };
}
