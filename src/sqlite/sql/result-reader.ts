import { VALUE_BYTES_MAX } from "./configure.ts";
import type { Mode } from "./guard.ts";
import { SqlRefusal, type Value } from "./outcome.ts";
import type { Sandbox } from "./sandbox.ts";
import { readValue, TYPE } from "./values.ts";

const ROW = 100;
/** Roughly the memory of a value in a result, besides its bytes. */
const VALUE_OVERHEAD_BYTES = 16;

interface ReadRows {
  /** The result code of the last step. */
  readonly code: number;
  readonly columns: string[];
  readonly rows: Value[][];
  /** See `Table`. Undefined unless types were requested. */
  readonly wholeReals: number[] | undefined;
}

/** Reads the rows of statements, and limits the total size of the application's results since the last `reset`. */
export class ResultReader {
  readonly #box: Sandbox;
  readonly #abort: () => void;
  #bytes = 0;

  constructor(box: Sandbox, abort: () => void) {
    this.#box = box;
    this.#abort = abort;
  }

  get bytes(): number {
    return this.#bytes;
  }

  reset(): void {
    this.#bytes = 0;
  }

  /** Steps the statement until it ends or fails. From version 2 on, a result without rows has column names too. */
  read(mode: Mode, at: number, addsTypes: boolean, hasVersion2: boolean): ReadRows {
    const box = this.#box;
    const { c } = box;
    const rows: Value[][] = [];
    const wholeReals: number[] | undefined = mode !== "own" && addsTypes ? [] : undefined;
    let code = c.sqlite3_step(at);
    const columns: string[] = [];
    for (let i = 0, count = code === ROW || hasVersion2 ? c.sqlite3_column_count(at) : 0; i < count; i++)
      columns.push(box.text(c.sqlite3_column_name(at, i)));
    for (; code === ROW; code = c.sqlite3_step(at)) {
      const row: Value[] = [];
      for (let i = 0; i < columns.length; i++) {
        const value = readValue(box, c.sqlite3_column_value(at, i));
        if (mode !== "own") this.#countResult(value);
        if (wholeReals !== undefined && Number.isSafeInteger(value) && c.sqlite3_column_type(at, i) === TYPE.real)
          wholeReals.push(rows.length * columns.length + i);
        row.push(value);
      }
      // Nothing receives the rows of a migration.
      if (mode === "migration") this.#bytes = 0;
      else rows.push(row);
    }
    return { code, columns, rows, wholeReals };
  }

  #countResult(value: Value): void {
    const hasBytes = typeof value === "string" || value instanceof Uint8Array;
    this.#bytes += VALUE_OVERHEAD_BYTES + (hasBytes ? Buffer.byteLength(value) : 0);
    if (this.#bytes <= VALUE_BYTES_MAX) return;
    this.#abort();
    throw new SqlRefusal("too-large", "the result is over 16 MiB: read it in pages");
  }
}
