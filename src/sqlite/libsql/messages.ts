/**
 * The JSON of libsql's protocol (Hrana 1 to 3 over HTTP), from its public specification. Decoders throw `bad-option`,
 * and quote no value.
 */
import { type Env, MosaikError, wrongCall } from "../../env/index.ts";
import type { SqlError } from "../../operate/index.ts";
import type { Table } from "../sql/outcome.ts";
import { parameterNamesOf } from "../text/index.ts";
import type { Bindings, Result, Value } from "../types.ts";

const CONDITION_DEPTH_MAX = 32;
/** An error can quote its statement, and every later step can repeat it. */
const ERROR_CHARACTERS_MAX = 500;
/** Encoding so many values takes about 10 ms. */
const STEP_VALUES = 16_384;

export type JsonFields = Readonly<Record<string, unknown>>;

/** Finds a text of `store_sql`. */
export type StoredText = (id: unknown) => string | undefined;

export interface Statement {
  readonly sql: string;
  readonly params: Bindings;
  readonly wantsRows: boolean;
}

export type Condition =
  | { readonly type: "ok" | "error"; readonly step: number }
  | { readonly type: "not"; readonly cond: Condition }
  | { readonly type: "and" | "or"; readonly conds: readonly Condition[] }
  | { readonly type: "is_autocommit" };

export interface BatchStep {
  readonly condition: Condition | undefined;
  readonly statement: Statement;
}

export function malformed(problem: string): MosaikError {
  return wrongCall("body", `the request is malformed: ${problem}`);
}

export function fieldsOf(value: unknown, name: string): JsonFields {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as JsonFields;
  throw malformed(`${name} must be an object`);
}

export function listOf(value: unknown, name: string): readonly unknown[] {
  if (Array.isArray(value)) return value;
  throw malformed(`\`${name}\` must be an array`);
}

export function sqlOf({ sql, sql_id: id }: JsonFields, stored: StoredText): string {
  const text = id == null ? sql : sql == null && stored(id);
  if (typeof text === "string") return text;
  throw malformed("a statement needs either `sql`, or the `sql_id` of a stored text");
}

export function statementOf(value: unknown, stored: StoredText): Statement {
  const fields = fieldsOf(value, "`stmt`");
  const sql = sqlOf(fields, stored);
  const positional = listOf(fields["args"] ?? [], "args").map(decodeValue);
  const named = listOf(fields["named_args"] ?? [], "named_args").map((one) => {
    const { name, value } = fieldsOf(one, "a named argument");
    if (typeof name !== "string") throw malformed("a named argument needs a `name`");
    return [name, decodeValue(value)] as const;
  });
  const wantsRows = fields["want_rows"] !== false;
  if (named.length === 0) return { sql, params: positional, wantsRows };
  // Named arguments take precedence, with or without their prefix.
  const names = positional.length === 0 ? [] : parameterNamesOf(sql);
  const others = positional.map((one, at) => [names[at]?.slice(1) ?? `${at + 1}`, one] as const);
  return { sql, params: Object.fromEntries([...others, ...named]), wantsRows };
}

export function stepsOf(batch: unknown, stored: StoredText): BatchStep[] {
  return listOf(fieldsOf(batch, "`batch`")["steps"], "steps").map((step) => {
    const { condition, stmt } = fieldsOf(step, "a step");
    return {
      condition: condition == null ? undefined : conditionOf(condition, 0),
      statement: statementOf(stmt, stored),
    };
  });
}

function conditionOf(value: unknown, depth: number): Condition {
  if (depth > CONDITION_DEPTH_MAX) throw malformed("a condition is nested too deeply");
  const { type, step, cond, conds } = fieldsOf(value, "a condition");
  const inner = (one: unknown): Condition => conditionOf(one, depth + 1);
  if ((type === "ok" || type === "error") && Number.isSafeInteger(step)) return { type, step: step as number };
  if (type === "and" || type === "or") return { type, conds: listOf(conds, "conds").map(inner) };
  if (type === "not") return { type, cond: inner(cond) };
  if (type === "is_autocommit") return { type };
  throw malformed("a condition has an unknown `type`, or no `step`");
}

function decodeValue(given: unknown): Value {
  const { type, value, base64 } = fieldsOf(given, "a value");
  if (type === "null") return null;
  if (type === "text" && typeof value === "string") return value;
  if (type === "float" && typeof value === "number") return value;
  if (type === "integer" && typeof value === "string" && /^-?\d{1,19}$/.test(value)) return BigInt(value);
  if (type === "blob" && typeof base64 === "string" && /^[\w+/-]*=*$/.test(base64))
    return Buffer.from(base64, "base64");
  throw malformed("a value does not match its `type`");
}

/** JSON has no infinity, but parsers read a number that is too large as one. */
function valueText(value: Value): string {
  if (value === null) return '{"type":"null"}';
  if (typeof value === "bigint") return `{"type":"integer","value":"${value}"}`;
  if (typeof value === "string") return `{"type":"text","value":${JSON.stringify(value)}}`;
  if (typeof value === "number")
    return `{"type":"float","value":${Number.isFinite(value) ? value : `${Math.sign(value)}e999`}}`;
  return `{"type":"blob","base64":"${Buffer.from(value)
    .toString("base64")
    .replace(/={1,2}$/, "")}"}`;
}

export function columnsText({
  columns = [],
  declaredTypes,
}: Partial<Pick<Table, "columns" | "declaredTypes">>): string {
  return JSON.stringify(columns.map((name, at) => ({ name, decltype: declaredTypes?.[at] ?? null })));
}

/** The result of a statement, in the pieces that both a pipeline and a cursor need. */
export interface EncodedResult {
  readonly columns: string;
  readonly rows: readonly string[];
  /** JsonFields, without braces. */
  readonly counts: string;
  readonly length: number;
}

export const EMPTY_RESULT: EncodedResult = { columns: "[]", rows: [], counts: countsText(0, null), length: 0 };

/** @param result - with `arrays` and `types` */
export async function encodeResult(env: Env, result: Result<unknown>, wantsRows: boolean): Promise<EncodedResult> {
  const rows: string[] = [];
  let [values, length] = [0, 0];
  for (const row of wantsRows ? (result.rows as Value[][]) : []) {
    const text = `[${row.map(valueText).join(",")}]`;
    rows.push(text);
    length += text.length;
    values += row.length;
    if (values < STEP_VALUES) continue;
    values = 0;
    await new Promise<void>((resolve) => env.after(0, resolve));
  }
  const columns = columnsText(result);
  const id = (result.changes > 0 && result.lastInsertRowid) || null;
  return { columns, rows, counts: countsText(result.changes, id), length: length + columns.length };
}

function countsText(changes: number, id: number | bigint | null): string {
  return `"affected_row_count":${changes},"last_insert_rowid":${id === null ? null : `"${id}"`}`;
}

export function resultText({ columns, rows, counts }: EncodedResult): string {
  return `{"cols":${columns},"rows":[${rows.join(",")}],${counts},"rows_read":0,"rows_written":0,"query_duration_ms":0}`;
}

export function errorText(error: unknown): string {
  return JSON.stringify(sqlErrorOf(error));
}

export function sqlErrorOf(error: unknown): SqlError {
  const message = error instanceof Error ? error.message.replace(/ \([a-z-]+\)$/, "") : String(error);
  const extended = MosaikError.is(error, "command-rejected") ? error.details.sqliteCode : undefined;
  return { message: message.slice(0, ERROR_CHARACTERS_MAX), code: codeOf(error), extended_code: extended };
}

/** Drivers retry `SQLITE_BUSY`, so only a call that had no effect may get that code. */
export function codeOf(error: unknown): string {
  if (!MosaikError.is(error)) return "SQLITE_INTERNAL";
  // A script that has committed a part keeps the code of the statement that SQLite rejected.
  if (error.outcome === "unknown" && !MosaikError.is(error, "command-rejected")) return "OUTCOME_UNKNOWN";
  if (error.outcome === "applied") return "RESULT_UNAVAILABLE";
  if (MosaikError.is(error, "command-rejected")) {
    const { reason, sqliteCode = CODES[reason] ?? "SQLITE_ERROR" } = error.details;
    // libsql's server reports the primary code.
    return sqliteCode.split("_", 2).join("_");
  }
  return CODES[error.code] ?? "SQLITE_ERROR";
}

/** By the code of an error, or the reason of a rejection. */
const CODES: Readonly<Record<string, string>> = {
  conflict: "SQLITE_BUSY",
  "group-offline": "SQLITE_BUSY",
  overloaded: "SQLITE_BUSY",
  "group-full": "SQLITE_FULL",
  "storage-full": "SQLITE_FULL",
  "not-allowed": "SQLITE_AUTH",
  "too-large": "SQLITE_TOOBIG",
  "too-many-steps": "SQLITE_INTERRUPT",
};
