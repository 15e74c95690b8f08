import { type Guard, REFERRING_TO_OWN, type Traits } from "./guard.ts";
import type { Value } from "./outcome.ts";
import { FOREIGN_KEY_FAILED } from "./result-codes.ts";
import type { Prepared, StatementCache } from "./statement-cache.ts";
import { quote } from "./tokens.ts";

const TEMPORARY_OBJECTS = "SELECT 1 FROM sqlite_temp_schema WHERE name <> 'sqlite_sequence'";
const SCHEMAS = {
  main: "sqlite_schema",
  all: "(SELECT * FROM sqlite_schema UNION ALL SELECT * FROM sqlite_temp_schema)",
};
const ownObjectsIn = (schema: string): string =>
  `SELECT count(*) FROM (SELECT name FROM ${schema} WHERE name LIKE '!_mosaik%' ESCAPE '!' UNION ALL ${REFERRING_TO_OWN})`;

interface SchemaTrackerOptions {
  readonly guard: Pick<Guard, "allowsTemporary">;
  readonly cache: Pick<StatementCache, "dropUserStatements">;
  /** See `SqlConnection.own`. */
  readonly own: (sql: string, params?: readonly Value[]) => Value[][];
  /** Compiles a query of the application without running it. A failure does not abort the command. */
  readonly compiles: (sql: string) => boolean;
  readonly isInTransaction: () => boolean;
}

/**
 * Keeps the schema that SQLite has loaded equal to the one that a restarted connection would load.
 *
 * The schema is stale at first, after a change, and when a transaction that changed it rolls back or ends. A stale
 * schema is loaded again before the application's next statement, which also drops the application's cached statements.
 * Independently, it is uncommitted from a change until the end of that transaction. What this class knows of virtual
 * tables and triggers dates from the last load.
 */
export class SchemaTracker {
  #isStale = true;
  /** SQLite has dropped the stale schema, so whatever an own statement has loaded since then comes from the file. */
  #isReset = false;
  #isUncommitted = false;
  #mayHaveTemporary = false;
  #virtualTables = 0;
  /** The triggers that can `RAISE` the message of a violated foreign key. */
  #imitatingTriggers: readonly string[] = [];
  readonly #options: SchemaTrackerOptions;

  constructor(options: SchemaTrackerOptions) {
    this.#options = options;
  }

  get isUncommitted(): boolean {
    return this.#isUncommitted;
  }

  get virtualTables(): number {
    return this.#virtualTables;
  }

  get hasTemporaryObjects(): boolean {
    return this.#mayHaveTemporary && this.#options.own(TEMPORARY_OBJECTS).length > 0;
  }

  /** Counts the engine's own objects, and the references to them. */
  countOwnObjects(): Value | undefined {
    return this.#options.own(ownObjectsIn(this.#schema))[0]?.[0];
  }

  /** Whether a statement's foreign key error may come from a trigger. */
  mayImitateViolation(traits: Traits): boolean {
    return this.#imitatingTriggers.some((name) => traits.triggers?.has(name));
  }

  markChanged(): void {
    this.#isStale = this.#isUncommitted = true;
  }

  /** Another connection has changed the file. */
  markStale(): void {
    this.#isStale = true;
    this.#isReset = false;
  }

  /** Records that temporary objects may exist from now on. */
  expectTemporary(): void {
    this.#mayHaveTemporary = true;
  }

  dropTemporary(): void {
    if (!this.#mayHaveTemporary) return;
    this.#mayHaveTemporary = false;
    for (const store of ["MEMORY", "FILE"]) this.#options.own(`PRAGMA temp_store=${store}`);
    this.#isStale = true;
    this.#resetSchema();
  }

  afterStatement({ traits, isRead }: Prepared): void {
    if (traits.changesSchema && !isRead) this.markChanged();
    if (!this.#isUncommitted) return;
    this.#isReset = false;
    // Any rollback in a transaction that has changed the schema makes SQLite drop the schema.
    this.#isUncommitted = this.#options.isInTransaction();
    this.#isStale ||= traits.rollsBack || !this.#isUncommitted;
  }

  /**
   * A schema that was changed in place can differ from one that is loaded from the file, for example in its statistics,
   * and so can the plans. So after each change, the connection loads it as a restarted one would.
   */
  loadIfStale(): void {
    if (!this.#isStale) return;
    this.#options.cache.dropUserStatements();
    this.#resetSchema();
    this.#isReset = false;
    const objects = this.#options.own(
      `SELECT name, type FROM ${this.#schema} WHERE type IN ('view', 'table') AND rootpage = 0`,
    );
    this.#virtualTables = objects.filter(([, type]) => type === "table").length;
    const imitating = `SELECT name FROM ${this.#schema} WHERE type = 'trigger' AND instr(sql, ?)`;
    this.#imitatingTriggers = this.#options.own(imitating, [FOREIGN_KEY_FAILED]).flat() as string[];
    // SQLite works out the columns of a view at its first use, and then needs less stack for it. So no use may be the
    // first.
    const fails = ([name]: Value[]): boolean => !this.#options.compiles(`SELECT * FROM ${quote(String(name))}`);
    for (let left = objects, count = 0; left.length !== count; left = left.filter(fails)) count = left.length;
    this.#isStale = false;
  }

  #resetSchema(): void {
    if (!this.#isReset) this.#options.own("PRAGMA writable_schema=RESET");
    this.#isReset = true;
  }

  get #schema(): string {
    return this.#options.guard.allowsTemporary ? SCHEMAS.all : SCHEMAS.main;
  }
}
