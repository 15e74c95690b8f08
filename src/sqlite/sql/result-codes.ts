/** Turns SQLite's result codes into rejections and failures. */
import { NO_LAST_ROWID } from "./last-rowid.ts";
import { HostFailure, SqlRefusal } from "./outcome.ts";

/**
 * By the extended code if it is listed, or else the primary one: the name without `SQLITE_`, and the reason unless that
 * is `sql`.
 */
const CODES: Readonly<Record<number, readonly [name: string, reason?: string]>> = {
  1: ["ERROR"],
  4: ["ABORT"],
  5: ["BUSY"],
  6: ["LOCKED"],
  // For a size that SQLite never asks for. A host that is out of memory sets `Sandbox.failure`.
  7: ["NOMEM", "too-large"],
  8: ["READONLY"],
  9: ["INTERRUPT", "too-many-steps"],
  13: ["FULL", "full"],
  17: ["SCHEMA"],
  18: ["TOOBIG", "too-large"],
  19: ["CONSTRAINT", "constraint"],
  20: ["MISMATCH"],
  21: ["MISUSE"],
  23: ["AUTH", "not-allowed"],
  25: ["RANGE"],
  257: ["ERROR_MISSING_COLLSEQ"],
  267: ["CORRUPT_VTAB"],
  275: ["CONSTRAINT_CHECK", "check"],
  516: ["ABORT_ROLLBACK"],
  518: ["LOCKED_VTAB"],
  787: ["CONSTRAINT_FOREIGNKEY", "foreign-key"],
  1299: ["CONSTRAINT_NOTNULL", "not-null"],
  1555: ["CONSTRAINT_PRIMARYKEY", "unique"],
  1811: ["CONSTRAINT_TRIGGER", "constraint"],
  2067: ["CONSTRAINT_UNIQUE", "unique"],
  2323: ["CONSTRAINT_VTAB", "constraint"],
  2579: ["CONSTRAINT_ROWID", "unique"],
  2835: ["CONSTRAINT_PINNED", "constraint"],
  3091: ["CONSTRAINT_DATATYPE", "constraint"],
};
const [IOERR, CORRUPT, CANTOPEN, NOTADB, CORRUPT_VTAB] = [10, 11, 14, 26, 267];

export const FOREIGN_KEY_FAILED = "FOREIGN KEY constraint failed";
/**
 * Violations that SQLite reports with a code that does not name them: those of `RESTRICT`, an R-tree, an added column
 * and our own function.
 */
const UNNAMED_VIOLATIONS: readonly (readonly [code: string, start: string, reason: string])[] = [
  ["SQLITE_CONSTRAINT_TRIGGER", FOREIGN_KEY_FAILED, "foreign-key"],
  ["SQLITE_CONSTRAINT", "UNIQUE constraint failed", "unique"],
  ["SQLITE_ERROR", "CHECK constraint failed", "check"],
  ["SQLITE_ERROR", "NOT NULL constraint failed", "not-null"],
  ["SQLITE_ERROR", NO_LAST_ROWID, "not-allowed"],
];

export function errorOf(code: number, message: string): SqlRefusal | HostFailure {
  const primary = code & 0xff;
  if (primary === IOERR || primary === CANTOPEN) return new HostFailure(message);
  // The application can break an index of FTS5, for example by deleting the wrong text. It is then broken on all
  // members.
  const isCorruption = (primary === CORRUPT && code !== CORRUPT_VTAB) || primary === NOTADB;
  if (isCorruption) return Object.assign(new HostFailure(message), { isCorruption });
  const [name, reason = "sql"] = CODES[code] ?? CODES[primary] ?? ["ERROR"];
  return new SqlRefusal(reason, message, `SQLITE_${name}`);
}

/** Since version 2. It must not be used for the `RAISE` of a trigger, which can have any message. */
export function withExactReason(refusal: SqlRefusal): SqlRefusal {
  const { message, code } = refusal;
  const violation = UNNAMED_VIOLATIONS.find(([named, start]) => named === code && message.startsWith(start));
  return violation === undefined ? refusal : new SqlRefusal(violation[2], message, code);
}
