/** Finds what another SQLite accepts in a schema, but would make a member's statements or migrations fail. */
import { runRead } from "../sql/commands.ts";
import { SqlConnection } from "../sql/connection.ts";
import { journalOf } from "../sql/file-system.ts";
import { REFERRING_TO_OWN, RESERVED } from "../sql/guard.ts";
import { HostFailure, refusalOr, SqlRefusal, type Value } from "../sql/outcome.ts";
import { CheckedFiles } from "./checked-files.ts";
import { type FailedStatement, type PlainConnection, quoted, succeeds, UnusableFile } from "./plain-connection.ts";
import type { Sqlite } from "./stored-database.ts";

const SCRATCH = "_mosaik_scratch";
const CREATE_PROBE = 'CREATE TABLE "mosaik probe"';
const NAMED_MAX = 10;
const FIX = "change or drop them with `sqlite3`, and import the file again";
const MISSING_NAME = /(?:no such function:|no such collation sequence:|unknown function:|to function) ([^(]+)/;
const TABLES_AND_VIEWS = `SELECT name, type FROM pragma_table_list
  WHERE schema = 'main' AND type IN ('table', 'view') AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_mosaik*' ORDER BY name`;

/**
 * Before SQLite renames a column, it puts all double-quoted strings of the schema in single quotes. If that fails,
 * `checkUsable` names the cause.
 */
export function fixQuotes(db: PlainConnection): void {
  db.run("PRAGMA journal_mode=MEMORY");
  db.run(`CREATE TABLE ${SCRATCH} (a)`);
  succeeds(() => db.run(`ALTER TABLE ${SCRATCH} RENAME a TO b`));
  db.run(`DROP TABLE ${SCRATCH}`);
}

/**
 * FTS5 loads a tokenizer only for a search or a write.
 *
 * @throws UnusableFile
 */
export function checkTokenizers(db: PlainConnection): void {
  for (const name of db.run(
    "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage = 0 AND sql LIKE '%fts5%tokenize%'",
  ))
    db.run(
      `SELECT rowid FROM ${quoted(name)}('a') LIMIT 1`,
      `has the full-text index ${name}, which must be dropped or rebuilt with a built-in tokenizer`,
    );
}

/** SQLite names a function or collation that it lacks, but not what uses it. */
export function withUsers(db: PlainConnection, failure: FailedStatement): UnusableFile {
  const name = MISSING_NAME.exec(failure.reason)?.[1]?.replaceAll("'", "''");
  if (name === undefined) return failure;
  const users = db.run(`SELECT type || ' ' || name FROM sqlite_schema WHERE instr(lower(sql), lower('${name}'))`);
  return cannotCompile([`${users.slice(0, NAMED_MAX).join(", ")} (${failure.reason})`]);
}

/**
 * Uses a member's connection, with its guard and limits.
 *
 * @param name - a file with checksums.
 * @throws UnusableFile
 */
export function checkUsable({ module, files, random }: Sqlite, name: string): void {
  let db: SqlConnection | undefined;
  try {
    db = new SqlConnection(module, new CheckedFiles(files, name), name, random);
    checkVirtualTables(db);
    checkForeignKeys(db);
    checkStatements(db);
  } catch (cause) {
    // The file has passed its check, so a schema that seems corrupt now is one that a member's limits reject.
    if (!(cause instanceof SqlRefusal || (cause instanceof HostFailure && cause.isCorruption))) throw cause;
    throw new UnusableFile(`exceeds a limit of mosaik: ${cause.message.replace("malformed database ", "")}`);
  } finally {
    db?.box.drop();
    files.remove(journalOf(name));
  }
}

function checkVirtualTables(db: SqlConnection): void {
  for (const [name] of db.own("SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage = 0")) {
    const fault = `has the virtual table ${name}, which must be dropped or rebuilt with FTS5 or R-tree`;
    rowsOf(db, `SELECT * FROM ${quoted(name)} LIMIT 0`, fault);
  }
}

function checkForeignKeys(db: SqlConnection): void {
  const [referring] = db.own(REFERRING_TO_OWN);
  if (referring !== undefined)
    throw new UnusableFile(`has a foreign key from ${referring[0]} to a table of mosaik: ${RESERVED}`);
  const sql = 'SELECT "table", parent FROM pragma_foreign_key_check LIMIT 1';
  const [orphan] = rowsOf(db, sql, "has an invalid foreign key");
  if (orphan === undefined) return;
  const fix = "list them with `PRAGMA foreign_key_check`, and fix or delete them";
  throw new UnusableFile(`has rows in ${orphan[0]} that refer to missing rows of ${orphan[1]}: ${fix}`);
}

function rowsOf(db: SqlConnection, sql: string, fault: string): Value[][] {
  const rows = refusalOr(() => db.own(sql));
  if (rows instanceof SqlRefusal) throw new UnusableFile(`${fault}: ${rows.message}`);
  return rows;
}

/** Compiles each kind of write for each table and view, which includes its triggers, defaults, checks and indexes. */
function checkStatements(db: SqlConnection): void {
  const faults = db.own(TABLES_AND_VIEWS).flatMap(([name, type]) => {
    const table = quoted(name);
    const unusable = faultOf(db, `${CREATE_PROBE} AS SELECT * FROM ${table}`)?.message ?? denialIn(db, name as string);
    if (unusable !== undefined) return `${type} ${name} (${unusable})`;
    const columns = db.own("SELECT name FROM pragma_table_info(?)", [name as string]).flat();
    const writes = [
      `INSERT INTO ${table} DEFAULT VALUES`,
      `UPDATE ${table} SET ${columns.map((column) => `${quoted(column)} = ?1`).join()}`,
      `DELETE FROM ${table}`,
    ];
    const sql = "SELECT name FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE";
    const triggers = db.own(sql, [name as string]).join(", ");
    const subject = triggers === "" ? `${type} ${name}` : `${type} ${name} or its trigger ${triggers}`;
    return writes.flatMap((write) => {
      const fault = faultOf(db, write)?.message;
      // A view needs no trigger for each kind of write.
      if (fault === undefined || fault === `cannot modify ${name} because it is a view`) return [];
      return `${subject}, on ${write.split(" ", 1)} (${fault})`;
    });
  });
  if (faults.length > 0) throw cannotCompile(faults);
}

/** The guard sees the functions of a `CHECK` only when its table is created. */
function denialIn(db: SqlConnection, table: string): string | undefined {
  const sql = "SELECT substr(sql, instr(sql, '(')) FROM sqlite_schema WHERE type = 'table' AND name = ?";
  const [definition] = db.own(sql, [table]);
  const fault = definition && faultOf(db, `${CREATE_PROBE} ${definition[0]}`);
  return fault?.reason === "not-allowed" ? fault.message : undefined;
}

/** A read compiles a write, and then rejects it without running it. `EXPLAIN` would accept unknown functions. */
function faultOf(db: SqlConnection, write: string): SqlRefusal | undefined {
  const outcome = runRead(db, { timeMs: 0, maxSteps: 1, sql: write, params: [] });
  return outcome instanceof SqlRefusal && outcome.reason !== "writes" ? outcome : undefined;
}

function cannotCompile(faults: readonly string[]): UnusableFile {
  const more = faults.length > NAMED_MAX ? `; and ${faults.length - NAMED_MAX} more` : "";
  return new UnusableFile(
    `has objects that mosaik cannot compile: ${faults.slice(0, NAMED_MAX).join("; ")}${more}: ${FIX}`,
  );
}
