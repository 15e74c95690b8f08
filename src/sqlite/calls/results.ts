/** Turns what the engine reports into the application's results and errors. */
import { types } from "node:util";
import { type Env, MosaikError, mosaikError } from "../../env/index.ts";
import type { SqlRefusal, Table } from "../sql/outcome.ts";
import { NO_SPACE } from "../sql/space-limit.ts";
import type { QueryOptions, Result, Value } from "../types.ts";

/** Creating the rows of so many values takes about 10 ms. */
const STEP_VALUES = 65_536;
/** The same for results without rows. */
const STEP_RESULTS = 4_096;

export function rejection(reason: string, message: string, sqliteCode?: string, statement?: number): MosaikError {
  return mosaikError("command-rejected", message, {
    outcome: "not-applied",
    details: { reason, ...(sqliteCode !== undefined && { sqliteCode }), ...(statement !== undefined && { statement }) },
    hidden: { data: undefined },
  });
}

export function isConflict(error: unknown): boolean {
  return MosaikError.is(error, "command-rejected") && error.details.reason === "conflict";
}

export function rejectionOf({ reason, message, code, statement }: SqlRefusal): MosaikError {
  return rejection(reason, message, code, statement);
}

/** Adds the index of a batch's statement to its rejection. */
export function atStatement(statement: number, error: unknown): unknown {
  if (MosaikError.is(error, "command-rejected")) Object.assign(error.details, { statement });
  return error;
}

export function readOnlyError(): MosaikError {
  return rejection("not-allowed", "attempt to write a readonly database", "SQLITE_READONLY");
}

/** @param bytesMax - below this member's `maxBytes` if its volume is the limit */
export function databaseFull({ message }: SqlRefusal, maxBytes: number, bytesMax: number): MosaikError {
  const text =
    bytesMax < maxBytes || message === NO_SPACE.message
      ? "the write needs more space than this member's volume has free: write or delete fewer rows at a time, free some space, or enlarge the volume"
      : "the write would grow the database beyond `maxBytes`: delete rows, or raise the limit";
  return mosaikError("group-full", text, { outcome: "not-applied", details: { bytesMax }, hidden: { rejected: [] } });
}

/** Yields to the event loop while it creates the rows of large results. */
export async function resultsOf<Row>(
  env: Env,
  { tables, position }: { readonly tables: readonly Table[]; readonly position: number },
  { arrays, types }: QueryOptions,
): Promise<Result<Row>[]> {
  const results: Result<Row>[] = [];
  let values = 0;
  for (const table of tables) {
    const { columns, changes, declaredTypes = columns.map(() => null) } = table;
    const rows: unknown[] = arrays ? table.rows : [];
    const objectOf = arrays ? undefined : objectMakerOf(columns);
    const convertIntegers = types ? integerConverterOf(table) : undefined;
    for (const row of arrays && !types ? [] : table.rows) {
      convertIntegers?.(row);
      if (objectOf !== undefined) rows.push(objectOf(row));
      values += row.length;
      if (values < STEP_VALUES) continue;
      values = 0;
      await new Promise<void>((resolve) => env.after(0, resolve));
    }
    const result = arrays || types ? { rows, columns, changes, position } : { rows, changes, position };
    if (types) Object.assign(result, { declaredTypes });
    // Reading the id of a transaction's statement has an effect, so copying or printing the result must not.
    results.push(Object.defineProperty(result, "lastInsertRowid", { get: () => table.lastRowid ?? 0 }) as Result<Row>);
    if (results.length % STEP_RESULTS === 0) await new Promise<void>((resolve) => env.after(0, resolve));
  }
  return results;
}

/** Returns a function that makes bigints of the integers in each row of the table, in turn. */
function integerConverterOf({ wholeReals = [] }: Table): (row: Value[]) => void {
  let [index, next] = [0, 0];
  return (row) => {
    for (let at = 0; at < row.length; at++, index++) {
      if (wholeReals[next] === index) next++;
      else if (Number.isSafeInteger(row[at])) row[at] = BigInt(row[at] as number);
    }
  };
}

/** Turns the blobs of a row into Buffers, which ORMs expect from a driver. */
export function convertBlobs(row: object): void {
  if (!(Array.isArray(row) ? row : Object.values(row)).some(isBlob)) return;
  for (const [key, value] of Object.entries(row))
    if (isBlob(value)) Reflect.set(row, key, Buffer.from(value.buffer, value.byteOffset, value.length));
}

const isBlob = (value: unknown): value is Uint8Array => typeof value === "object" && types.isUint8Array(value);

export function objectsOf(columns: readonly string[], rows: readonly Value[][]): object[] {
  return rows.map(objectMakerOf(columns));
}

function objectMakerOf(columns: readonly string[]): (values: readonly Value[]) => object {
  // Each row starts with all its properties, so that assigning a column named `__proto__` does not set the prototype.
  const blank: Record<string, Value> = Object.fromEntries(columns.map((name) => [name, null]));
  return (values) => {
    const row = { ...blank };
    for (let at = 0; at < columns.length; at++) row[columns[at] as string] = values[at] as Value;
    return row;
  };
}
