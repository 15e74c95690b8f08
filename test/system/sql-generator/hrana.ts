/** The messages of Hrana, libsql's protocol, as far as sessions use them. They share no code with mosaik's server. */
import type { Value } from "../../../src/sqlite/index.ts";
import type { Condition, SqlFailure } from "./types.ts";

export type WireValue = { type: string; value?: string | number; base64?: string };
export type WireStatement = {
  sql?: string;
  sql_id?: number;
  args?: WireValue[];
  named_args?: { name: string; value: WireValue }[];
};
export type WireBatch = { steps: { stmt: WireStatement; condition: Condition | undefined }[] };
export type WireRequest =
  | { type: "execute"; stmt: WireStatement }
  | { type: "batch"; batch: WireBatch }
  | { type: "sequence" | "describe"; sql: string }
  | { type: "store_sql"; sql: string; sql_id: number }
  | { type: "get_autocommit" | "close" };

export type WireResult = {
  cols: { name: string }[];
  rows: WireValue[][];
  affected_row_count: number;
  last_insert_rowid: string;
};
export type BatchResult = { step_results: (WireResult | null)[]; step_errors: (SqlFailure | null)[] };
export type Reply = { response?: { result?: unknown; is_autocommit?: boolean }; error?: SqlFailure };
export type CursorLine =
  | { type: "step_begin"; step: number; cols: WireResult["cols"] }
  | { type: "row"; row: WireValue[] }
  | { type: "step_end"; affected_row_count: number; last_insert_rowid: string }
  | { type: "step_error"; step: number; error: SqlFailure };

export function encodeValue(value: Value): WireValue {
  if (value === null) return { type: "null" };
  if (typeof value === "string") return { type: "text", value };
  if (typeof value === "bigint") return { type: "integer", value: String(value) };
  if (typeof value === "number") return { type: "float", value };
  return { type: "blob", base64: Buffer.from(value).toString("base64") };
}

export function decodeValue({ type, value, base64 }: WireValue): Value {
  if (type === "integer") return BigInt(value!);
  return type === "blob" ? Buffer.from(base64!, "base64") : (value ?? null);
}
