/** Runs statements that do not control a transaction. SQLite decides everything, except where the runner records a departure. */
import type { Bindings } from "../../../../src/sqlite/index.ts";
import { DEPARTURES } from "../known.ts";
import type { Table } from "../types.ts";
import { ANY, bare, type Sqlite, sqlError } from "./sqlite.ts";

export type RunOptions = { isReadOnly?: boolean; isAlone?: boolean; isConnection?: boolean };

export const NOTHING: Table = { columns: [], rows: [], changes: 0, lastInsertRowid: 0 };
/** The value of `last_insert_rowid()` at the start of each call or transaction. */
const NO_ROWID = -77n;

export class Runner {
  readonly departures = new Set<string>();
  readonly sqlite: Sqlite;

  constructor(sqlite: Sqlite) {
    this.sqlite = sqlite;
    sqlite.run("CREATE TEMP TABLE start (n)");
  }

  depart(name: keyof typeof DEPARTURES): void {
    this.departures.add(DEPARTURES[name]);
  }

  forgetRowid(): void {
    this.sqlite.run(`REPLACE INTO temp.start (rowid) VALUES (${NO_ROWID})`);
  }

  run(sql: string, params?: Bindings, options: RunOptions = {}): Table {
    const imitated = this.#imitate(bare(sql), options);
    if (imitated !== undefined) return imitated;
    if (options.isConnection && !options.isReadOnly && bare(sql).startsWith("DROP TABLE")) {
      this.depart("dropWithoutKeys");
      return this.sqlite.runWithoutForeignKeys(sql, params);
    }
    if (!options.isReadOnly) return this.sqlite.run(sql, params);
    this.sqlite.run("PRAGMA query_only = ON");
    try {
      const table = this.sqlite.run(sql, params);
      if (/TABLE IF (NOT )?EXISTS/.test(sql)) this.#reject("emptyWrite", "SQLITE_READONLY");
      return table;
    } finally {
      this.sqlite.run("PRAGMA query_only = OFF");
    }
  }

  /** Runs a statement outside of a transaction. */
  runAlone(sql: string, params: Bindings = [], options: RunOptions = {}): Table {
    this.forgetRowid();
    const mayKeepRows = /OR FAIL|'fail'/.test(sql) || Object.values(params).includes("fail");
    if (!mayKeepRows) return this.run(sql, params, { ...options, isAlone: true });
    return this.runAtomically(() => {
      const before = this.sqlite.value("SELECT total_changes()");
      try {
        return this.run(sql, params, options);
      } catch (error) {
        if (this.sqlite.value("SELECT total_changes()") !== before) this.depart("orFail");
        throw error;
      }
    });
  }

  runAtomically<T>(work: () => T): T {
    const isNested = this.sqlite.isInTransaction;
    if (!isNested) this.forgetRowid();
    this.sqlite.run("SAVEPOINT batch");
    try {
      const result = work();
      this.sqlite.run("RELEASE batch");
      return result;
    } catch (error) {
      if (isNested) this.sqlite.undo("batch");
      else this.sqlite.rollBack();
      throw error;
    }
  }

  /** Answers as mosaik does where it departs from SQLite, and otherwise returns undefined. */
  #imitate(text: string, { isReadOnly, isAlone, isConnection }: RunOptions): Table | undefined {
    const isTuning = /^PRAGMA (BUSY_TIMEOUT|SYNCHRONOUS|CACHE_SIZE|DEFER_FOREIGN_KEYS)/.test(text);
    const isSetting = isTuning || /^PRAGMA FOREIGN_KEYS\W+(OFF|0|FALSE)/.test(text);
    const isInsert = text.startsWith("INSERT");
    if (text.includes("CHANGES()")) this.#reject("changes", "SQLITE_AUTH");
    if (isSetting && !isConnection) this.#reject("settings", "SQLITE_AUTH");
    if (isTuning) {
      this.depart("tuning");
      return text.includes("BUSY") ? undefined : NOTHING;
    }
    if (text === "SELECT LAST_INSERT_ROWID()" && isAlone) this.#reject("loneRowid", ANY);
    const readsRowid = text.includes("LAST_INSERT_ROWID()") && !(isReadOnly && isInsert);
    if (readsRowid && this.sqlite.value("SELECT last_insert_rowid()") === NO_ROWID) {
      this.depart("earlierRowid");
      if (isInsert) throw sqlError("SQLITE_ERROR");
      return { ...NOTHING, columns: ["last_insert_rowid()"], rows: [[0n]] };
    }
    return undefined;
  }

  #reject(departure: keyof typeof DEPARTURES, code: string): never {
    this.depart(departure);
    throw sqlError(code);
  }
}
