/**
 * A connection for an import, without a member's checksums, guards and limits. It has no journal, so discard the file
 * after a failed write.
 */
import { Sandbox } from "../sql/sandbox.ts";
import type { Sqlite } from "./stored-database.ts";

const CODES = { ok: 0, noMemory: 7, corrupt: 11, row: 100, done: 101 } as const;
/** Read and write, create, accept URIs, and report extended result codes. */
const OPEN_FLAGS = 0x2 | 0x4 | 0x40 | 0x2000000;
const OPTIONS = {
  triggers: { id: 1003, value: 0 },
  // Older files may have strings in double quotes. SQLite always loads those, but needs these options to copy or
  // rewrite them.
  doubleQuotedStringsInStatements: { id: 1013, value: 1 },
  doubleQuotedStringsInSchema: { id: 1014, value: 1 },
};
/** A `CHECK` holds when its row is written, and may depend on the time or on chance. */
const PRAGMAS = ["journal_mode=OFF", "synchronous=OFF", "temp_store=FILE", "ignore_check_constraints=ON"];

/** The fault is the imported file's, not the disk's. The message continues "the file ...". */
export class UnusableFile extends Error {}

/** SQLite rejected a statement, for a reason other than a corrupt page. */
export class FailedStatement extends UnusableFile {
  readonly reason: string;

  constructor(fault: string, reason: string) {
    super(`${fault}: ${reason}`);
    this.reason = reason;
  }
}

export interface PlainConnection {
  /**
   * Yields the first value of each row.
   *
   * @param fault - what a failure means for the file.
   * @throws UnusableFile
   */
  values(sql: string, fault?: string): Generator<string, void, void>;
  /**
   * Runs the statement to its end.
   *
   * @returns the same values
   */
  run(sql: string, fault?: string): string[];
}

export const quoted = (name: unknown): string => `"${String(name).replaceAll('"', '""')}"`;

export function withPlainConnection<T>(sqlite: Sqlite, name: string, use: (db: PlainConnection) => T): T {
  const box = new Sandbox(sqlite.module, sqlite.files);
  const { c } = box;
  box.random = sqlite.random;
  try {
    const out = c.malloc(4);
    const opening = c.sqlite3_open_v2(box.put(name), out, OPEN_FLAGS, 0);
    const db = box.word(out);
    const check = (code: number, fault = "cannot be read"): number => {
      if (box.failure !== undefined) throw box.failure;
      if (code === CODES.noMemory) throw new RangeError("SQLite is out of memory");
      if (code === CODES.ok || code === CODES.row || code === CODES.done) return code;
      const reason = box.text(c.sqlite3_errmsg(db));
      throw code === CODES.corrupt ? new UnusableFile(`is corrupt: ${reason}`) : new FailedStatement(fault, reason);
    };
    function* values(sql: string, fault?: string): Generator<string, void, void> {
      check(c.sqlite3_prepare_v3(db, box.put(sql), -1, 0, out, 0), fault);
      const statement = box.word(out);
      try {
        while (check(c.sqlite3_step(statement), fault) === CODES.row)
          yield box.text(c.sqlite3_value_text(c.sqlite3_column_value(statement, 0)));
      } finally {
        c.sqlite3_finalize(statement);
      }
    }
    const run = (sql: string, fault?: string): string[] => [...values(sql, fault)];
    check(opening);
    for (const { id, value } of Object.values(OPTIONS)) c.sqlite3__wasm_db_config_ip(db, id, value, 0);
    for (const pragma of PRAGMAS) run(`PRAGMA ${pragma}`);
    return use({ values, run });
  } finally {
    box.drop();
  }
}

/** @returns false if SQLite rejected one of its statements */
export function succeeds(work: () => void): boolean {
  try {
    work();
    return true;
  } catch (cause) {
    if (cause instanceof FailedStatement) return false;
    throw cause;
  }
}
