/** Unmodified SQLite, through its own JavaScript API. */
import initSqlite, { type PreparedStatement } from "@sqlite.org/sqlite-wasm";
import type { Bindings, Value } from "../../../../src/sqlite/index.ts";
import type { Table } from "../types.ts";

const { capi, oo1, config, SQLite3Error } = await initSqlite();
// It would log each failed statement.
Object.assign(config, { warn: () => {} });

/** Stands for a code or a wording that is mosaik's own, and matches any. */
export const ANY = "*";

export const sqlError = (code: string, message = ANY): Error => Object.assign(new Error(message), { code });

/** Returns a statement in upper case, without the comments around it. */
export const bare = (sql: string): string =>
  sql
    .replace(/^(\s|--.*|\/\*.*?\*\/)*/, "")
    .replace(/\s*;\s*(--.*)?$/, "")
    .toUpperCase();

export class Sqlite {
  /** Set for libsql's protocol, where every `number` is a float. */
  bindsFloats = false;
  readonly #db = new oo1.DB();

  constructor(script: string) {
    this.#db.exec(script);
  }

  get isInTransaction(): boolean {
    return capi.sqlite3_get_autocommit(this.#db) === 0;
  }

  run(sql: string, params: Bindings = []): Table {
    return this.#withPrepared(sql, (prepared) => {
      // Sessions list named parameters in the order of their use.
      for (const [at, value] of Object.values(params).entries())
        if (this.bindsFloats && typeof value === "number") capi.sqlite3_bind_double(prepared, at + 1, value);
        else prepared.bind(at + 1, value as Value);
      const rows: Value[][] = [];
      while (prepared.step()) rows.push(rowOf(prepared));
      // After other statements, SQLite keeps the previous count.
      const changes = /^(INSERT|REPLACE|UPDATE|DELETE|WITH POOR)/.test(bare(sql)) ? this.#db.changes() : 0;
      return { columns: columnsOf(prepared), rows, changes, lastInsertRowid: capi.sqlite3_last_insert_rowid(this.#db) };
    });
  }

  /** Unlike the pragma, it also works inside a transaction. */
  runWithoutForeignKeys(sql: string, params?: Bindings): Table {
    const before = Number(this.value("PRAGMA foreign_keys"));
    capi.sqlite3_db_config(this.#db, capi.SQLITE_DBCONFIG_ENABLE_FKEY, 0, 0);
    try {
      return this.run(sql, params);
    } finally {
      capi.sqlite3_db_config(this.#db, capi.SQLITE_DBCONFIG_ENABLE_FKEY, before, 0);
    }
  }

  value(sql: string): Value | undefined {
    return this.run(sql).rows[0]?.[0];
  }

  describe(sql: string): string[] {
    // A pragma that sets something does so while it is compiled, and plain SQLite has no READONLY.
    return /^PRAGMA (?!BUSY).*(=|FALSE)|READONLY$/.test(bare(sql)) ? [] : this.#withPrepared(sql, columnsOf);
  }

  rollBack(): void {
    if (this.isInTransaction) this.run("ROLLBACK");
  }

  /** Undoes and releases a savepoint, unless an error has rolled back the whole transaction. */
  undo(savepoint: string): void {
    if (this.isInTransaction) this.#db.exec(`ROLLBACK TO ${savepoint}; RELEASE ${savepoint}`);
  }

  close(): void {
    this.#db.close();
  }

  #withPrepared<T>(sql: string, work: (prepared: PreparedStatement) => T): T {
    let prepared: PreparedStatement | undefined;
    try {
      prepared = this.#db.prepare(sql);
      return work(prepared);
    } catch (error) {
      if (!(error instanceof SQLite3Error)) throw error;
      throw sqlError(capi.sqlite3_js_rc_str(capi.sqlite3_extended_errcode(this.#db)), capi.sqlite3_errmsg(this.#db));
    } finally {
      prepared?.finalize();
    }
  }
}

function columnsOf(prepared: PreparedStatement): string[] {
  return prepared.columnCount === 0 ? [] : prepared.getColumnNames();
}

/** Reads integers as `bigint`, so that they differ from reals. */
function rowOf(prepared: PreparedStatement): Value[] {
  return Array.from({ length: prepared.columnCount }, (_, at) =>
    capi.sqlite3_column_type(prepared, at) === capi.SQLITE_INTEGER
      ? capi.sqlite3_column_int64(prepared, at)
      : (prepared.get(at) as Value),
  );
}
