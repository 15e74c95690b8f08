/**
 * How a statement can end: with rows, with a rejection that all members share, or with a failure of this member alone.
 */
import type { Value } from "../types.ts";

export type { Value };

/** The result of one statement. */
export interface Table {
  readonly columns: readonly string[];
  readonly rows: Value[][];
  readonly changes: number;
  readonly isRead: boolean;
  /** What `last_insert_rowid()` returned afterwards, unless that was 0. No digest covers it. */
  readonly lastRowid?: Rowid | undefined;
  /** Set if that was 0 because a row with this id was inserted. */
  readonly hasInsertedZero?: boolean | undefined;
  /** Only with `types`, and no digest covers these either. */
  readonly declaredTypes?: readonly (string | null)[] | undefined;
  /** Which of the whole numbers are of the type REAL, in ascending order. Values are counted row by row. */
  readonly wholeReals?: readonly number[] | undefined;
}

export type Rowid = number | bigint;

export interface Tables {
  readonly tables: readonly Table[];
  /**
   * If the statements of a transaction were run again: the `lastRowid` of each, which may differ from the first time.
   */
  readonly rowids?: readonly Rowid[] | undefined;
}

export type SqlOutcome = Tables | SqlRefusal;

/**
 * SQLite rejected a statement. That is a fact about the data, and the same on all members. It is no `Error`, so that it
 * can cross threads.
 */
export class SqlRefusal {
  readonly reason: string;
  readonly message: string;
  /** The name of SQLite's extended result code, unless the rejection is mosaik's. */
  declare readonly code?: string;
  /** The index of the statement that failed, if the command has several. */
  declare readonly statement?: number;

  constructor(reason: string, message: string, code?: string) {
    this.reason = reason;
    this.message = message;
    if (code !== undefined) this.code = code;
  }

  static at(statement: number, { reason, message, code }: SqlRefusal): SqlRefusal {
    return Object.assign(new SqlRefusal(reason, message, code), { statement });
  }
}

/**
 * This member's disk, file or memory has failed, which says nothing about the statement. The connection must be
 * dropped.
 */
export class HostFailure extends Error {
  isCorruption = false;
}

export function refusalOr<T>(run: () => T): T | SqlRefusal {
  try {
    return run();
  } catch (cause) {
    if (cause instanceof SqlRefusal) return cause;
    throw cause;
  }
}
