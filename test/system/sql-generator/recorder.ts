/** Records what a session sees, in a form that is the same for mosaik and for the reference. */
import type { Value } from "../../../src/sqlite/index.ts";
import type { Observation, Script, SqlFailure, Statement, System, Table } from "./types.ts";

/** Reads what a `conflict` changes. */
export const READ_WATCHED = "SELECT n FROM watched";

export class Recorder {
  readonly observations: Observation[] = [];

  /** Records the outcome of a call. It reserves its place now, so that the order is that of the calls. */
  async observe(what: string, call: () => Promise<unknown>): Promise<void> {
    const observation: Observation = { what };
    this.add(observation);
    try {
      observation.value = await call();
    } catch (error) {
      observation.error = failureOf(error);
      throw error;
    }
  }

  add(observation: Observation): void {
    this.observations.push(observation);
  }
}

export const labelOf = (statements: Statement[]): string => statements.map(({ sql }) => sql).join(" | ");

export function scriptOf({ statements, separator }: Script, system: System): string {
  const text = statements.map(({ sql }) => (sql.includes("; --") ? `${sql}\n` : sql)).join(separator);
  system.onScript?.(text, statements);
  return text;
}

export function failureOf(error: unknown): SqlFailure {
  const { message, code = "", details } = error as Error & { code?: string; details?: { sqliteCode?: string } };
  return {
    code: details?.sqliteCode ?? code,
    message: message.replace(/ \([a-z-]+\)$/, "").replace(/^(SQLITE_\w+: )+/, ""),
  };
}

/** Converts a result to JSON. Drivers differ in which stale id they report, so the id counts only after an insert. */
export function resultOf(sql: string, table: Table, hasTypes: boolean): object {
  const { columns, changes } = table;
  const hasInserted = changes > 0 && /^(INSERT|REPLACE)/.test(sql) && !/DO UPDATE|INTO settings/.test(sql);
  const rows = table.rows.map((row) => row.map((value) => textOf(value, hasTypes)));
  return { columns, rows, changes, id: hasInserted ? String(table.lastInsertRowid) : null };
}

function textOf(value: Value, hasTypes: boolean): string {
  if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString("hex")}'`;
  if (typeof value === "string") return `'${value}'`;
  return typeof value === "number" && hasTypes ? `${value} real` : String(value);
}
