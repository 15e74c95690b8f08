/**
 * SQLite's authorizer. It denies what would differ between members or not survive a restart, and notes what a statement
 * does.
 */

/** Who runs a statement: the engine, a read on this member alone, a command on all members, or a migration. */
export type Mode = "own" | "read" | "command" | "migration";

/** What SQLite reported while it compiled a statement. */
export class Traits {
  /** Includes the statistics, which SQLite loads with the schema. */
  changesSchema = false;
  /**
   * It is a `CREATE INDEX` with a name that is not reserved, so no check has to compare the whole schema before and
   * after.
   */
  onlyAddsIndex = false;
  changesRows = false;
  isPragma = false;
  rollsBack = false;
  /** The table of an `ALTER TABLE`. */
  altered: string | undefined;
  /** The table of a `DROP TABLE`. */
  dropped: string | undefined;
  /** The triggers that it can fire, and the views that it uses. */
  triggers: Set<string> | undefined;
  /** Why the guard denied it. */
  denial: string | undefined;
  /** The statement does not count as a read, although it changes nothing. */
  needsCommand = false;
}

const ACTION = {
  ...{ createIndex: 1, createTable: 2, createTrigger: 7, createView: 8, createVirtualTable: 29, alterTable: 26 },
  ...{ dropIndex: 10, dropTable: 11, dropTrigger: 16, dropView: 17, dropVirtualTable: 30, analyze: 28 },
  ...{ insert: 18, update: 23, delete: 9, read: 20, function: 31, pragma: 19 },
  ...{ transaction: 22, savepoint: 32, attach: 24, detach: 25, reindex: 27 },
};
const namesOf = (pattern: RegExp): ReadonlySet<number> =>
  new Set(Object.entries(ACTION).flatMap(([name, action]) => (pattern.test(name) ? [action] : [])));
const SCHEMA_ACTIONS = namesOf(/^(create|drop|alter|analyze)/);
const ROW_ACTIONS = namesOf(/^(insert|update|delete)$/);
/** The actions whose second argument is the table. For other actions it is the first. */
const TABLE_IS_SECOND = namesOf(/Index|Trigger|alter/);
/** The actions that create or drop a temporary index, table, trigger or view. */
const TEMPORARY_ACTIONS: ReadonlySet<number> = new Set([3, 4, 5, 6, 12, 13, 14, 15]);
const [ALLOW, DENY, IGNORE] = [0, 1, 2];

const INSPECTING_PRAGMAS =
  /^(table_(x?info|list)|index_(list|x?info)|foreign_key_(list|check)|(quick|integrity)_check)$/;
/** The pragmas that may be read, but not set. */
const SETTING_PRAGMAS = /^(page_size|page_count|freelist_count|user_version|application_id|foreign_keys|encoding)$/;
/** Since version 3, these may be read too. Their answers depend only on the file, the build and `configure.ts`. */
export const READABLE_PRAGMAS: ReadonlySet<string> = new Set([
  ...["collation_list", "compile_options", "function_list", "pragma_list", "schema_version", "auto_vacuum"],
  ...["analysis_limit", "automatic_index", "busy_timeout", "cache_size", "cache_spill", "cell_size_check"],
  ...["checkpoint_fullfsync", "count_changes", "defer_foreign_keys", "empty_result_callbacks", "full_column_names"],
  ...["fullfsync", "hard_heap_limit", "ignore_check_constraints", "journal_size_limit", "legacy_alter_table"],
  ...["locking_mode", "mmap_size", "query_only", "read_uncommitted", "recursive_triggers", "reverse_unordered_selects"],
  ...["short_column_names", "soft_heap_limit", "synchronous", "temp_store", "threads", "trusted_schema"],
  ...["wal_autocheckpoint", "writable_schema"],
]);
/** The functions whose results depend on the connection's past. */
const LOCAL_FUNCTIONS = /^(changes|total_changes|sqlite_offset)$/;
export const OWN_TABLE: RegExp = /^_mosaik/i;

export class Guard {
  mode: Mode = "own";
  version = 1;
  allowsTemporary = false;
  /** Whether a statement may set `user_version` and `application_id`, which are stored in the file. */
  allowsHeaderFields = false;
  /** Of the statement that is being compiled. Undefined while one runs, when SQLite may compile inner statements. */
  traits: Traits | undefined;

  /** @param a - with `b`, names or details that depend on the action. A pragma without a value has no `b`. */
  authorize(action: number, a: string, b: string | undefined, database: string): number {
    const { traits } = this;
    if (traits !== undefined) note(traits, action, a, b);
    if (this.mode === "own") return ALLOW;
    if (this.#ignores(action, a.toLowerCase(), b)) return IGNORE;
    const denial =
      action === ACTION.pragma ? this.#denialOfPragma(a, b, database) : this.#denialOf(action, a, b ?? "", database);
    if (traits !== undefined) traits.denial ??= denial;
    return denial === undefined ? ALLOW : DENY;
  }

  #ignores(action: number, a: string, b = ""): boolean {
    // Applications send this at startup, and foreign keys are always on.
    if (action === ACTION.pragma && a === "foreign_keys" && /^(on|1|true|yes)$/i.test(b)) return true;
    if (this.mode !== "migration") return false;
    // A migration is one transaction with foreign keys off, so it needs none of what tools generate to that end.
    if (action === ACTION.pragma) return a === "foreign_keys" || a === "defer_foreign_keys";
    if (action === ACTION.transaction) return a !== "rollback";
    // Statistics of the engine's tables are of no use.
    return action === ACTION.analyze && OWN_TABLE.test(a);
  }

  #denialOf(action: number, a: string, b: string, database: string): string | undefined {
    switch (action) {
      case ACTION.attach:
      case ACTION.detach:
        return "other files are not replicated";
      case ACTION.transaction:
        return "use `transaction` or `batch`";
      case ACTION.savepoint:
        return /^mosaik/i.test(b) ? "savepoint names that start with `mosaik` are reserved" : undefined;
      case ACTION.analyze:
        return this.mode === "migration" ? undefined : "run ANALYZE in a migration";
      case ACTION.function:
        return this.#denialOfFunction(b.toLowerCase());
      case ACTION.reindex:
        return undefined;
      case ACTION.read:
        return /^(_mosaik(?!_migrations$)|pragma_data_version$)/i.test(a) ? `${a} differs between members` : undefined;
      default:
        if (!this.allowsTemporary && action === ACTION.insert && database === "temp") return NO_TEMPORARY;
        if (this.allowsTemporary && TEMPORARY_ACTIONS.has(action) && OWN_TABLE.test(b)) return RESERVED;
        return OWN_TABLE.test(TABLE_IS_SECOND.has(action) ? b : a) ? RESERVED : undefined;
    }
  }

  #denialOfPragma(name: string, value: string | undefined, database: string): string | undefined {
    return this.#allowsPragma(name.toLowerCase(), value, database)
      ? undefined
      : `PRAGMA ${name} would differ between members`;
  }

  #allowsPragma(name: string, value: string | undefined, database: string): boolean {
    // FTS5 reads this one.
    if (name === "data_version") return this.traits === undefined;
    // The header of the temporary database shows the connection's past. An R-tree reads the size of its pages.
    if (this.version >= 3 && database === "temp" && name !== "page_size") return INSPECTING_PRAGMAS.test(name);
    if (this.version >= 3 && value === undefined && READABLE_PRAGMAS.has(name)) return true;
    if (this.allowsHeaderFields && (name === "user_version" || name === "application_id")) return true;
    return INSPECTING_PRAGMAS.test(name) || (value === undefined && SETTING_PRAGMAS.test(name));
  }

  #denialOfFunction(name: string): string | undefined {
    if (LOCAL_FUNCTIONS.test(name)) return "its result would differ between members";
    if (name === "last_insert_rowid" && this.traits !== undefined) this.traits.needsCommand = true;
    return undefined;
  }
}

/** The tables whose foreign keys refer to one of mosaik's, which would make its own writes fail. */
export const REFERRING_TO_OWN = `SELECT s.name FROM sqlite_schema s CROSS JOIN pragma_foreign_key_list(s.name) k
  WHERE s.type = 'table' AND s.sql LIKE '%mosaik%' AND k."table" LIKE '!_mosaik%' ESCAPE '!'`;
export const RESERVED = "names that start with `_mosaik` are reserved";
export const NO_TEMPORARY = "temporary objects would not survive a restart";

function note(traits: Traits, action: number, a: string, b: string | undefined): void {
  const changesRows = ROW_ACTIONS.has(action);
  const controls = action === ACTION.transaction || action === ACTION.savepoint;
  traits.changesRows ||= changesRows;
  // A new table reports its own action first, and then the indexes of its constraints.
  if (SCHEMA_ACTIONS.has(action))
    traits.onlyAddsIndex = action === ACTION.createIndex && !traits.changesSchema && !OWN_TABLE.test(a);
  traits.changesSchema ||= SCHEMA_ACTIONS.has(action) || (changesRows && a.startsWith("sqlite_stat"));
  traits.changesSchema ||= TEMPORARY_ACTIONS.has(action);
  if (action === ACTION.alterTable) traits.altered = b;
  if (action === ACTION.dropTable) traits.dropped = a;
  traits.isPragma ||= action === ACTION.pragma;
  traits.rollsBack ||= controls && a === "ROLLBACK";
  traits.needsCommand ||= controls;
}
