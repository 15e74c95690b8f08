/** TypeORM reads its table of migrations before it starts their transaction, so processes that start together would each apply them. */
import type { DriverHost } from "./driver-support.ts";

export interface MigrationRunner {
  readonly isTransactionActive: boolean;
  beforeMigration(): Promise<void>;
  afterMigration(): Promise<void>;
  startTransaction(): Promise<void>;
  commitTransaction(): Promise<void>;
  rollbackTransaction(): Promise<void>;
  release(): Promise<void>;
}
export interface MigrationSource {
  readonly isInitialized: boolean;
  readonly options: { readonly migrationsTransactionMode?: string };
  createQueryRunner(): MigrationRunner;
  runMigrations(options?: { readonly transaction?: string }): Promise<unknown>;
}

/** Makes `runMigrations` take the writer lock first. */
export function lockMigrations(source: MigrationSource, host: DriverHost): void {
  const { runMigrations } = source;
  source.runMigrations = (options) => {
    const migrate = (): Promise<unknown> => runMigrations.call(source, options);
    const mode = options?.transaction ?? source.options.migrationsTransactionMode ?? "all";
    if (!source.isInitialized) return migrate();
    if (mode === "all") return host.runMigrator(() => runInTransaction(source, migrate));
    host.warn(
      `in the transaction mode "${mode}", processes that start together can each apply the same TypeORM migration: ` +
        'use the mode "all", or migrate from a single job',
    );
    return migrate();
  };
}

async function runInTransaction(source: MigrationSource, migrate: () => Promise<unknown>): Promise<unknown> {
  const runner = source.createQueryRunner();
  const release = runner.release.bind(runner);
  // TypeORM leaves a transaction open if it has not started it, but it still releases the runner.
  runner.release = async () => {};
  try {
    // This turns foreign keys off, which would have no effect inside the transaction.
    await runner.beforeMigration();
    await runner.startTransaction();
    const applied = await lendRunner(source, runner, migrate);
    await runner.commitTransaction();
    await runner.afterMigration();
    return applied;
  } catch (cause) {
    await runner.rollbackTransaction().catch(() => {});
    throw cause;
  } finally {
    await release();
  }
}

/** `runMigrations` takes no runner, but it creates one before its first `await`. */
function lendRunner<T>(source: MigrationSource, runner: MigrationRunner, work: () => T): T {
  const { createQueryRunner } = source;
  source.createQueryRunner = () => runner;
  try {
    return work();
  } finally {
    source.createQueryRunner = createQueryRunner;
  }
}
