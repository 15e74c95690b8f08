/**
 * Foreign keys are off during a migration, so this checks them afterwards. Since version 2, it reads only the tables
 * that the script could break.
 */
import type { ScriptObserver, SqlConnection } from "./connection.ts";
import { SqlRefusal, type Value } from "./outcome.ts";
import { FOREIGN_KEY_FAILED } from "./result-codes.ts";
import { columnsOf, type ForeignKey, foreignKeysOf, primaryKeyOf } from "./table-shape.ts";
import { foldCase, quote } from "./tokens.ts";

const TABLES = "SELECT lower(name) FROM sqlite_schema WHERE type = 'table' AND rootpage > 0";
const KEYS = `SELECT lower(s.name), lower(k."table") FROM sqlite_schema s CROSS JOIN pragma_foreign_key_list(s.name, 'main') k
  WHERE s.type = 'table' ORDER BY 1`;
const COLUMN_COUNT = "SELECT count(*) FROM pragma_table_xinfo(?, 'main')";
/** A new column is NULL in all rows, unless it has a default or is generated. */
const FILLED_KEY = `SELECT 1 FROM pragma_table_xinfo(?1, 'main') c JOIN pragma_foreign_key_list(?1, 'main') k ON k."from" = c.name
  WHERE c.cid >= ?2 AND (c.dflt_value IS NOT NULL OR c.hidden > 0)`;

/** @throws SqlRefusal */
export function checkAllForeignKeys(db: SqlConnection): void {
  rejectOrphan(db.own('SELECT "table", parent FROM pragma_foreign_key_check ORDER BY 1, 2 LIMIT 1')[0]);
}

export class ChangedTables implements ScriptObserver {
  readonly #db: SqlConnection;
  /** Tables that may have new keys, and tables that may have lost keys that others refer to. */
  readonly #gained = new Set<Value>();
  readonly #lost = new Set<Value>();

  constructor(db: SqlConnection) {
    this.#db = db;
  }

  onRows(table: string, change: "insert" | "update" | "delete"): void {
    const name = foldCase(table);
    if (change !== "delete") this.#gained.add(name);
    if (change !== "insert") this.#lost.add(name);
  }

  aroundSchemaChange(altered: string | undefined, run: () => void): void {
    const db = this.#db;
    const before = new Set(db.own(TABLES).flat());
    const columns = altered === undefined ? undefined : (db.own(COLUMN_COUNT, [altered])[0]?.[0] as number);
    run();
    // The rows of a table that was renamed may have changed under its other name.
    for (const name of db.own(TABLES).flat()) if (!before.delete(name)) this.onRows(name as string, "update");
    for (const name of before) this.onRows(name as string, "delete");
    if (altered !== undefined && db.own(FILLED_KEY, [altered, columns as number]).length > 0)
      this.onRows(altered, "insert");
  }

  /** @throws SqlRefusal */
  checkForeignKeys(): void {
    const db = this.#db;
    // Compiling the whole check reads no rows, and finds keys whose parent has no unique index.
    db.compile("PRAGMA main.foreign_key_check");
    const keys = db.own(KEYS) as [child: string, parent: string][];
    const suspects = keys.filter(([child, parent]) => this.#gained.has(child) || this.#lost.has(parent));
    for (const table of new Set(suspects.map(([child]) => child)))
      rejectOrphan(db.own(`SELECT "table", parent FROM pragma_foreign_key_check(?, 'main') LIMIT 1`, [table])[0]);
  }
}

type Orphans = Map<string, ForeignKey & { readonly count: number }>;

/**
 * Counts the rows without a parent, for each foreign key from or to one of these columns. `foreign_key_check` would
 * need the parents' unique indexes, which drizzle-kit drops before it alters a column.
 */
export function countOrphans(db: SqlConnection, table: string, columns: readonly string[]): Orphans {
  const orphans: Orphans = new Map();
  for (const key of db.own(TABLES).flatMap(([name]) => foreignKeysOf(db, name as string))) {
    const { child, from, parent } = key;
    if (child !== table && parent !== table) continue;
    const parentColumns = columnsOf(db, parent);
    const to = key.to.length > 0 ? key.to : primaryKeyOf(parentColumns).map(({ name }) => name);
    const used = [...(child === table ? from : []), ...(parent === table ? to : [])];
    if (!used.some((name) => columns.includes(name))) continue;
    const conditions = from.map((name) => `c.${quote(name)} IS NOT NULL`);
    let source = `main.${quote(child)} c`;
    if (to.length === from.length && to.every((wanted) => parentColumns.some(({ name }) => name === wanted))) {
      // With the plus sign, the parent's type decides how values compare, as in a foreign key.
      const matches = to.map((name, at) => `p.${quote(name)} = +c.${quote(from[at] as string)}`);
      source += ` LEFT JOIN main.${quote(parent)} p ON ${matches.join(" AND ")}`;
      conditions.push(`p.${quote(to[0] as string)} IS NULL`);
    }
    const count = db.runPart(`SELECT count(*) FROM ${source} WHERE ${conditions.join(" AND ")}`)[0]?.[0] as number;
    orphans.set(JSON.stringify([child, from, parent, to]), { ...key, count });
  }
  return orphans;
}

/** @throws SqlRefusal - if a table is given */
export function rejectOrphan([table, parent]: readonly Value[] = []): void {
  if (table === undefined) return;
  const message = `${FOREIGN_KEY_FAILED}: ${table} refers to a missing row of ${parent}`;
  throw new SqlRefusal("foreign-key", message, "SQLITE_CONSTRAINT_FOREIGNKEY");
}
