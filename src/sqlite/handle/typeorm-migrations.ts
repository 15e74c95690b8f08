/**
 * TypeORM reads its table of migrations before it starts their transaction, so processes that start together would each
 * apply them. It also has only one query runner for SQLite, so migrations expect every call on their data source to
 * belong to their transaction.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { DriverHost } from "./driver-support.ts";

export interface MigrationRunner {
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
  createQueryRunner(mode?: string): MigrationRunner;
  runMigrations(options?: { readonly transaction?: string }): Promise<unknown>;
  undoLastMigration(options?: object): Promise<unknown>;
}

/** The async context of the migrations, or of a transaction's callback inside of them. */
interface Scope {
  readonly shared: SharedRunner;
  lastTransaction: Promise<unknown>;
}

/**
 * Makes `runMigrations` take the writer lock first, and lends the runner of the migrations to all calls from their
 * async context.
 */
export class TypeormMigrations {
  readonly #source: MigrationSource;
  readonly #context = new AsyncLocalStorage<Scope>();
  #running = 0;

  constructor(source: MigrationSource, host: DriverHost) {
    this.#source = source;
    const { createQueryRunner, runMigrations, undoLastMigration } = source;
    source.createQueryRunner = (mode) => this.#scope?.shared.lend() ?? createQueryRunner.call(source, mode);
    source.undoLastMigration = (options) => this.#share(() => this.#drain(undoLastMigration.call(source, options)));
    source.runMigrations = (options) => {
      if (!source.isInitialized) return runMigrations.call(source, options);
      const migrate = (): Promise<unknown> => this.#drain(runMigrations.call(source, options));
      const mode = options?.transaction ?? source.options.migrationsTransactionMode ?? "all";
      if (mode === "all") return host.runMigrator(() => this.#share((runner) => runInTransaction(runner, migrate)));
      host.warn(
        `in the transaction mode "${mode}", processes that start together can each apply the same TypeORM migration: ` +
          'use the mode "all", or migrate from a single job',
      );
      return this.#share(migrate);
    };
  }

  /**
   * Runs a call that may start a transaction. In a migration, such calls take turns, because they would mix on their
   * shared runner.
   */
  runInTurn(call: () => unknown): unknown {
    const scope = this.#scope;
    if (scope === undefined) return call();
    const result = scope.lastTransaction.then(() => this.#enter(scope.shared, call));
    scope.lastTransaction = result.catch(() => {});
    // The `catch` above must not hide an unhandled rejection.
    return result.then();
  }

  /** Before Node 24, a context slows every promise of the process until it is disabled. */
  close(): void {
    this.#context.disable();
  }

  /**
   * Work that outlasts its migrations takes its own runners. If they have failed, it gets their released one, so it
   * cannot write a part of them.
   */
  get #scope(): Scope | undefined {
    const scope = this.#context.getStore();
    return scope?.shared.state === "succeeded" ? undefined : scope;
  }

  #enter<T>(shared: SharedRunner, work: () => T): T {
    return this.#context.run({ shared, lastTransaction: Promise.resolve() }, work);
  }

  async #share(work: (runner: MigrationRunner) => Promise<unknown>): Promise<unknown> {
    const shared = new SharedRunner(this.#source.createQueryRunner());
    this.#running++;
    try {
      return await shared.keepDuring((runner) => this.#enter(shared, () => work(runner)));
    } finally {
      if (--this.#running === 0 && shared.state === "succeeded") this.close();
    }
  }

  /** Also waits for the `save` calls that a migration has not awaited, as in `forEach`. */
  async #drain(migrating: Promise<unknown>): Promise<unknown> {
    const applied = await migrating;
    await this.#scope?.lastTransaction;
    return applied;
  }
}

/**
 * Every borrower releases the runner, so that takes effect only once the migrations have ended and the last borrower is
 * done.
 */
class SharedRunner {
  state: "running" | "succeeded" | "failed" = "running";
  readonly #runner: MigrationRunner;
  readonly #release: () => Promise<void>;
  #borrowers = 0;

  constructor(runner: MigrationRunner) {
    this.#runner = runner;
    this.#release = runner.release.bind(runner);
    runner.release = () => {
      this.#borrowers = Math.max(0, this.#borrowers - 1);
      return this.#releaseIfUnused();
    };
  }

  lend(): MigrationRunner {
    this.#borrowers++;
    return this.#runner;
  }

  async keepDuring(work: (runner: MigrationRunner) => Promise<unknown>): Promise<unknown> {
    try {
      const result = await work(this.#runner);
      this.state = "succeeded";
      await this.#releaseIfUnused();
      return result;
    } catch (cause) {
      this.state = "failed";
      await this.#release().catch(() => {});
      throw cause;
    }
  }

  async #releaseIfUnused(): Promise<void> {
    if (this.state === "succeeded" && this.#borrowers === 0) await this.#release();
  }
}

/** TypeORM leaves a transaction open if it has not started it. */
async function runInTransaction(runner: MigrationRunner, migrate: () => Promise<unknown>): Promise<unknown> {
  try {
    // This turns foreign keys off, which would have no effect inside the transaction.
    await runner.beforeMigration();
    await runner.startTransaction();
    const applied = await migrate();
    await runner.commitTransaction();
    await runner.afterMigration();
    return applied;
  } catch (cause) {
    await runner.rollbackTransaction().catch(() => {});
    throw cause;
  }
}
