/**
 * Runs libsql's `ALTER COLUMN`. Rows or indexes that contradict their table's text would count as damage on all
 * members. So the text changes only while the table is empty: its rows wait in a temporary table, and SQLite checks,
 * converts and indexes them when they return.
 */
import { type ColumnChange, replaceColumn } from "./alter-column-syntax.ts";
import type { SqlConnection } from "./connection.ts";
import { countOrphans, rejectOrphan } from "./foreign-key-check.ts";
import { OWN_TABLE, RESERVED } from "./guard.ts";
import { refusalOr, SqlRefusal } from "./outcome.ts";
import { type Column, columnsOf, constraintIndexesOf, foreignKeysOf, primaryKeyOf } from "./table-shape.ts";
import { firstStatementOf, quote } from "./tokens.ts";

const PARKED = "temp.mosaik_parked_rows";
const IS_TABLE = "type = 'table' AND lower(name) = ?";
/** The first pattern that matches a declared type decides how SQLite converts its values. */
const AFFINITIES = [/int/, /char|clob|text/, /blob|^$/, /real|floa|doub/];
const RESERVED_NAME = new SqlRefusal("not-allowed", `not authorized: ${RESERVED}`, "SQLITE_AUTH");

const sqlError = (message: string): SqlRefusal => new SqlRefusal("sql", message, "SQLITE_ERROR");

/**
 * Has all of its effects or none, like any statement.
 *
 * @throws SqlRefusal
 */
export function alterColumn(db: SqlConnection, change: ColumnChange): void {
  db.own("SAVEPOINT mosaik_alter");
  const refusal = refusalOr(() => db.withOptions({ foreignKeys: false, triggers: false }, () => alter(db, change)));
  if (db.isInTransaction) {
    if (refusal instanceof SqlRefusal) db.own("ROLLBACK TO mosaik_alter");
    db.own("RELEASE mosaik_alter");
  }
  if (refusal instanceof SqlRefusal) throw refusal;
}

function alter(db: SqlConnection, change: ColumnChange): void {
  const { table, column, definition } = change;
  const { sql, hasRowid } = findTable(db, change);
  const columns = columnsOf(db, table);
  const index = columns.findIndex(({ name }) => name === column);
  if (index < 0) throw sqlError(`no such column: ${quote(column)}`);
  if (columns[index]?.isGenerated) throw sqlError("ALTER COLUMN cannot change a generated column: rebuild the table");
  const newSql = replaceColumn(sql, index, definition);
  checkDefinition(db, table, sql, newSql);

  const affected = columns.filter(({ name, isGenerated }) => name === column || isGenerated).map(({ name }) => name);
  const orphansBefore = countOrphans(db, table, affected);
  const stored = columns.filter(({ isGenerated }) => !isGenerated).map(({ name }) => quote(name));
  if (hasRowid) stored.push(...separateRowidOf(db, table, columns));
  const target = `main.${quote(table)}`;
  db.runPart(`CREATE TABLE ${PARKED} (${stored.map((_, at) => `c${at}`)})`);
  db.runPart(`INSERT INTO ${PARKED} SELECT ${stored} FROM ${target} NOT INDEXED`);
  db.runPart(`DELETE FROM ${target}`);
  db.editSchema(`UPDATE sqlite_schema SET sql = ? WHERE ${IS_TABLE}`, [newSql, table]);
  // Without `OR ABORT`, a column's `ON CONFLICT` could drop or change rows.
  db.runPart(`INSERT OR ABORT INTO ${target} (${stored}) SELECT * FROM ${PARKED}`);
  db.runPart(`DROP TABLE ${PARKED}`);

  if (foreignKeysOf(db, table).some(({ parent }) => OWN_TABLE.test(parent))) throw RESERVED_NAME;
  for (const [id, { child, parent, count }] of countOrphans(db, table, affected))
    if (count > (orphansBefore.get(id)?.count ?? 0)) rejectOrphan([child, parent]);
}

function findTable(db: SqlConnection, { schema = "main", table }: ColumnChange): { sql: string; hasRowid: boolean } {
  if (OWN_TABLE.test(table)) throw RESERVED_NAME;
  // A temporary trigger fires even while triggers are off.
  if (db.own("SELECT 1 FROM sqlite_temp_schema WHERE lower(tbl_name) = ?", [table]).length > 0)
    throw sqlError("ALTER COLUMN cannot change a temporary table, or one with a temporary trigger");
  const [, , type, , isWithoutRowid] = db.own(`PRAGMA main.table_list(${quote(table)})`)[0] ?? [];
  if (type === undefined || schema !== "main") throw sqlError(`no such table: ${schema}.${table}`);
  if (type !== "table" || table.startsWith("sqlite_")) throw sqlError(`table ${table} may not be altered`);
  const sql = db.own(`SELECT sql FROM sqlite_schema WHERE ${IS_TABLE}`, [table])[0]?.[0] as string;
  return { sql, hasRowid: isWithoutRowid === 0 };
}

/**
 * Tries the new text on a temporary table, because SQLite could not load a schema that is invalid, or that implies
 * other indexes.
 */
function checkDefinition(db: SqlConnection, table: string, sql: string, newSql: string): void {
  const before = fixedPartsOf(db, table, "main", sql);
  db.runPart(newSql.replace(/^create/i, "CREATE TEMP"));
  const after = fixedPartsOf(db, table, "temp", newSql);
  // `DROP TABLE` would leave a temporary `sqlite_sequence`, which hides the real one.
  db.own("ROLLBACK TO mosaik_alter");
  const changed = Object.keys(before).find((part) => JSON.stringify(before[part]) !== JSON.stringify(after[part]));
  if (changed !== undefined) throw sqlError(`ALTER COLUMN cannot change ${changed}`);
}

/** Describes what must not change. Each key completes an error message. */
function fixedPartsOf(db: SqlConnection, table: string, schema: "main" | "temp", sql: string): Record<string, unknown> {
  const columns = columnsOf(db, table, schema);
  return {
    "a column's name: use RENAME COLUMN": columns.map(({ name }) => name),
    "a generated column: rebuild the table": columns.map(({ isGenerated }) => isGenerated),
    "a primary key: keep it in the definition, or rebuild the table": [
      primaryKeyOf(columns).map(({ name, type }) => [name, AFFINITIES.findIndex((pattern) => pattern.test(type))]),
      constraintIndexesOf(db, table, "pk", schema),
      firstStatementOf(sql).some(({ word }) => word === "autoincrement"),
    ],
    "a UNIQUE constraint: keep it in the definition, or rebuild the table": constraintIndexesOf(db, table, "u", schema),
  };
}

/** Returns a name for the rowid, unless the primary key is the rowid, or columns have taken all of its names. */
function separateRowidOf(db: SqlConnection, table: string, columns: readonly Column[]): string[] {
  if (primaryKeyOf(columns).length > 0 && constraintIndexesOf(db, table, "pk", "main").length === 0) return [];
  return ["rowid", "_rowid_", "oid"].filter((alias) => columns.every(({ name }) => name !== alias)).slice(0, 1);
}
