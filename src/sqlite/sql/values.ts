/** Moves values between JavaScript and SQLite. */
import type { Value } from "./outcome.ts";
import type { Sandbox } from "./sandbox.ts";

export const TYPE = { integer: 1, real: 2, text: 3, blob: 4, null: 5 } as const;
/** In place of a destructor, it makes SQLite copy the bytes. */
export const TRANSIENT = -1;

/**
 * Binds a parameter. NaN becomes NULL, and half a surrogate pair U+FFFD.
 *
 * @param bindsFloats - without it, a whole number is bound as an integer, and so -0 as 0
 * @returns SQLite's result code
 */
export function bindValue(box: Sandbox, statement: number, index: number, value: Value, bindsFloats = false): number {
  const { c } = box;
  if (value === null) return c.sqlite3_bind_null(statement, index);
  if (typeof value === "bigint") return c.sqlite3_bind_int64(statement, index, value);
  if (typeof value === "number")
    return !bindsFloats && Number.isSafeInteger(value)
      ? c.sqlite3_bind_int64(statement, index, BigInt(value))
      : c.sqlite3_bind_double(statement, index, value);
  const length = Buffer.byteLength(value);
  const data = box.put(value, length);
  const bind = typeof value === "string" ? c.sqlite3_bind_text : c.sqlite3_bind_blob;
  const code = bind(statement, index, data, length, TRANSIENT);
  c.sqlite3_free(data);
  return code;
}

/** The type that the table declares for each column of a statement, or `null` for an expression. */
export function declaredTypesOf(box: Sandbox, statement: number): (string | null)[] {
  return Array.from({ length: box.c.sqlite3_column_count(statement) }, (_, column) => {
    const type = box.c.sqlite3_column_decltype(statement, column);
    return type === 0 ? null : box.text(type);
  });
}

/** @param value - the address of a `sqlite3_value` */
export function readValue(box: Sandbox, value: number): Value {
  const { c } = box;
  const type = c.sqlite3_value_type(value);
  if (type === TYPE.null) return null;
  if (type === TYPE.integer || type === TYPE.real) {
    const number = c.sqlite3_value_double(value);
    return type === TYPE.real || Number.isSafeInteger(number) ? number : c.sqlite3_value_int64(value);
  }
  const from = type === TYPE.text ? c.sqlite3_value_text(value) : c.sqlite3_value_blob(value);
  const to = from + c.sqlite3_value_bytes(value);
  return type === TYPE.text ? box.bytes.toString("utf8", from, to) : new Uint8Array(box.bytes.subarray(from, to));
}
