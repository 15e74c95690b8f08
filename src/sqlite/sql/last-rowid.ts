/**
 * `last_insert_rowid()`. Each command starts without one, so a write that relies on an earlier call's insert would
 * store 0.
 */
import { defineFunction } from "./configure.ts";
import type { Rowid } from "./outcome.ts";
import type { Sandbox } from "./sandbox.ts";

/** Stands for "no insert yet", because 0 is also a valid rowid. */
const NONE = -(2n ** 63n) + 0x6d6f7361n;
const RETURNING_CHARACTERS_MAX = 4_096;
export const NO_LAST_ROWID =
  "last_insert_rowid() has no value, because this call has inserted no row: use `RETURNING`, or put both statements in a `batch` or `transaction`";

/** As in `RETURNING id = last_insert_rowid()`, which shows whether an upsert has inserted. */
export function isOnlyReturned(sql: string): boolean {
  const use = sql.search(/last_insert_rowid/i);
  return use > 0 && /\breturning\b[^']*$/i.test(sql.slice(Math.max(0, use - RETURNING_CHARACTERS_MAX), use));
}

export class LastRowid {
  /** Whether the running statement can store the value. */
  mayBeStored = false;
  readonly #box: Sandbox;
  readonly #db: number;
  #isStrict = false;

  constructor(box: Sandbox, db: number) {
    this.#box = box;
    this.#db = db;
    const message = box.put(NO_LAST_ROWID);
    defineFunction(box, db, "last_insert_rowid", 0, (context) => {
      const rowid = box.c.sqlite3_last_insert_rowid(db);
      if (rowid === NONE && this.mayBeStored) box.c.sqlite3_result_error(context, message, -1);
      else box.c.sqlite3_result_int64(context, rowid === NONE ? 0n : rowid);
    });
  }

  get value(): Rowid {
    const rowid: bigint = this.#box.c.sqlite3_last_insert_rowid(this.#db);
    if (rowid === NONE) return 0;
    return Number.isSafeInteger(Number(rowid)) ? Number(rowid) : rowid;
  }

  /** Whether the last insert had the id 0. Only a strict command can distinguish that from no insert. */
  get isZero(): boolean {
    return this.#isStrict && this.#box.c.sqlite3_last_insert_rowid(this.#db) === 0n;
  }

  /** Hides the inserts of `run`. */
  keepDuring(run: () => void): void {
    const rowid: bigint = this.#box.c.sqlite3_last_insert_rowid(this.#db);
    try {
      run();
    } finally {
      this.#box.c.sqlite3_set_last_insert_rowid(this.#db, rowid);
    }
  }

  /** @param isStrict - reject a write that uses the value before there is one */
  reset(isStrict: boolean): void {
    this.#isStrict = isStrict;
    this.#box.c.sqlite3_set_last_insert_rowid(this.#db, isStrict ? NONE : 0n);
  }
}
