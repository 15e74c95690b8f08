/** The text of libsql's `ALTER TABLE table ALTER COLUMN column TO definition`, which SQLite cannot parse. */
import { SqlRefusal } from "./outcome.ts";
import { firstStatementOf, nameOf, type Token } from "./tokens.ts";

/** Its names are in lower case. */
export interface ColumnChange {
  readonly schema: string | undefined;
  readonly table: string;
  readonly column: string;
  /** Starts with the column's name, as in `CREATE TABLE`. */
  readonly definition: string;
}

/**
 * @returns undefined for any other statement.
 * @throws SqlRefusal
 */
export function parseColumnChange(sql: string, tokens: readonly Token[]): ColumnChange | undefined {
  const has = (at: number, word: string): boolean => tokens[at]?.word === word;
  const table = has(3, ".") ? 4 : 2;
  const column = table + (has(table + 2, "column") ? 3 : 2);
  if (!has(0, "alter") || !has(1, "table") || !has(table + 1, "alter") || !has(column + 1, "to")) return undefined;
  const first = tokens[column + 2];
  if (first === undefined || endOfItem(tokens, column + 2) !== tokens.length)
    throw new SqlRefusal("sql", "ALTER COLUMN needs the definition of one column after TO", "SQLITE_ERROR");
  return {
    schema: table === 2 ? undefined : nameOf(tokens[2]),
    table: nameOf(tokens[table]),
    column: nameOf(tokens[column]),
    definition: sql.slice(first.at, tokens.at(-1)?.end),
  };
}

/** Replaces the definition of the column with this index in a `CREATE TABLE`. */
export function replaceColumn(sql: string, index: number, definition: string): string {
  const tokens = firstStatementOf(sql);
  let first = tokens.findIndex(({ word }) => word === "(") + 1;
  for (let skipped = 0; skipped < index; skipped++) first = endOfItem(tokens, first) + 1;
  return sql.slice(0, tokens[first]?.at) + definition + sql.slice(tokens[endOfItem(tokens, first) - 1]?.end);
}

/** Finds the comma or parenthesis that ends an item of a list, or else the end of the tokens. */
function endOfItem(tokens: readonly Token[], first: number): number {
  for (let at = first, depth = 0; at < tokens.length; at++) {
    const { word } = tokens[at] as Token;
    if (depth === 0 && (word === "," || word === ")")) return at;
    depth += Number(word === "(") - Number(word === ")");
  }
  return tokens.length;
}
