/** `db.connect()` on SQLite. SQLite holds the transaction, and this class adds only the ways in which mosaik ends one. */
import type { Bindings } from "../../../../src/sqlite/index.ts";
import type { DEPARTURES } from "../known.ts";
import type { Connection, Disturbance, Pair, Statement, Table } from "../types.ts";
import { NOTHING, type Runner, type RunOptions } from "./runner.ts";
import { bare, type Sqlite, sqlError } from "./sqlite.ts";

const CONTROL = /^(BEGIN|SAVEPOINT|COMMIT|END|ROLLBACK|RELEASE)/;
const WRITES_NOTHING = /^(SELECT|VALUES|WITH N|SAVEPOINT|ROLLBACK|PRAGMA (?!USER_VERSION =))/;
/** A connection answers these without the database, so they cannot notice a conflict. */
const LOCAL_PRAGMA = /^PRAGMA (FOREIGN_KEYS\b|BUSY|SYNCH|CACHE|DEFER)/;

export class ReferenceConnection implements Connection {
  readonly scripts = new Map<string, Statement[]>();
  readonly #runner: Runner;
  readonly #sqlite: Sqlite;
  readonly #isReadOnly: boolean;
  #transaction: { isReadOnly?: boolean; mayHaveWritten?: boolean; hasConflict?: boolean; failureCode?: string } = {};

  constructor(runner: Runner, isReadOnly: boolean) {
    this.#runner = runner;
    this.#sqlite = runner.sqlite;
    this.#isReadOnly = isReadOnly;
  }

  get isInTransaction(): boolean {
    return this.#sqlite.isInTransaction || this.#transaction.failureCode !== undefined;
  }

  async query(sql: string, params?: Bindings): Promise<Table> {
    return this.#query(sql, params);
  }

  async exec(script: string): Promise<void> {
    for (const { sql } of this.scripts.get(script)!) this.#query(sql);
  }

  async batch(pairs: Pair[]): Promise<Table[]> {
    if (!this.isInTransaction) this.#transaction = {};
    return this.#guard(() => this.#runner.runAtomically(() => pairs.map((pair) => this.#run(...pair))), true);
  }

  /** Resets the connection, so that it can serve as the next one. */
  async close(): Promise<void> {
    this.#sqlite.rollBack();
    this.#sqlite.run("PRAGMA foreign_keys = ON");
    this.#transaction = {};
  }

  disturb(how: Disturbance): void {
    if (!this.#sqlite.isInTransaction) return;
    if (how === "expire") this.#fail("busy");
    if (how === "conflict") this.#transaction.hasConflict = true;
  }

  get #options(): Required<Omit<RunOptions, "isAlone">> {
    const isInReadOnly = this.#sqlite.isInTransaction && this.#transaction.isReadOnly === true;
    return { isConnection: true, isReadOnly: this.#isReadOnly || isInReadOnly };
  }

  #query(sql: string, params?: Bindings): Table {
    const text = bare(sql);
    if (/^ROLLBACK( TRANSACTION)?$/.test(text)) {
      if (this.#transaction.failureCode === undefined) return this.#sqlite.run(sql);
      this.#transaction = {};
      return NOTHING;
    }
    if (!this.isInTransaction) {
      this.#transaction = { isReadOnly: text.endsWith("READONLY") };
      if (!CONTROL.test(text)) return this.#runner.runAlone(sql, params, this.#options);
      this.#runner.forgetRowid();
    }
    const hasWrites = this.#transaction.mayHaveWritten === true && !this.#options.isReadOnly;
    if (/^(COMMIT|END)/.test(text)) return this.#guard(() => this.#commit(sql), hasWrites);
    if (text.startsWith("RELEASE")) return this.#guard(() => this.#commit(sql), true);
    // Plain SQLite has no READONLY.
    if (text.startsWith("BEGIN")) return this.#guard(() => this.#sqlite.run("BEGIN"), false);
    return this.#guard(() => this.#run(sql, params), !LOCAL_PRAGMA.test(text));
  }

  #run(sql: string, params?: Bindings): Table {
    const { mayHaveWritten = false } = this.#transaction;
    // A statement that fails counts as a write.
    this.#transaction.mayHaveWritten = true;
    const table = this.#runner.run(sql, params, this.#options);
    if (WRITES_NOTHING.test(bare(sql))) this.#transaction.mayHaveWritten = mayHaveWritten;
    return table;
  }

  #commit(sql: string): Table {
    try {
      return this.#sqlite.run(sql);
    } catch (error) {
      if ((error as Error).message.startsWith("FOREIGN KEY")) this.#fail("failedCommit");
      else this.#transaction.mayHaveWritten = true;
      throw error;
    }
  }

  /** Runs `work` unless the transaction has failed. */
  #guard<T>(work: () => T, noticesConflict: boolean): T {
    const wasInside = this.#sqlite.isInTransaction;
    if (wasInside && noticesConflict && this.#transaction.hasConflict) this.#fail("busy");
    if (this.#transaction.failureCode !== undefined) throw sqlError(this.#transaction.failureCode);
    try {
      return work();
    } catch (error) {
      if (wasInside && !this.isInTransaction) this.#fail("orRollback");
      throw error;
    }
  }

  #fail(departure: keyof typeof DEPARTURES): void {
    this.#runner.depart(departure);
    this.#sqlite.rollBack();
    this.#transaction.failureCode = departure === "busy" ? "SQLITE_BUSY" : "SQLITE_ABORT";
  }
}
