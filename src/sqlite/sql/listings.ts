/**
 * Rewrites the statements that list what a database has, so that they show neither mosaik's tables nor anything that
 * differs between members.
 */
import { MODULES } from "./configure.ts";
import { nameOf, type Token } from "./tokens.ts";

/** SQLite's own answers would name the file, depend on what the connection has used, or count as a write. */
export const FIXED_ANSWERS: ReadonlyMap<string, string> = new Map([
  ["pragma_database_list", "SELECT 0 AS seq, 'main' AS name, '' AS file"],
  ["pragma_module_list", MODULES.map((name) => `SELECT '${name}' AS name`).join(" UNION ALL ")],
  ["pragma_journal_mode", "SELECT 'wal' AS journal_mode"],
]);
/** The column of each listing that names a table. */
const TABLE_COLUMNS: ReadonlyMap<string, string> = new Map([
  ["sqlite_master", "tbl_name"],
  ["sqlite_schema", "tbl_name"],
  ["sqlite_sequence", "name"],
  ["sqlite_stat1", "tbl"],
  ["pragma_table_list", "name"],
]);
/** Views and triggers are left alone, because the file stores their text. */
const QUERY_START = /^(select|with|values|insert|replace|update|delete|create (temp |temporary )?table) /;
/** What can follow a table that has no alias. */
const AFTER_TABLE =
  /^(|[,)]|where|group|having|window|order|limit|union|intersect|except|returning|on|using|join|natural|left|right|full|inner|cross)$/;

const isVisible = (column: string): string =>
  `(${column} LIKE '!_mosaik%' ESCAPE '!' OR lower(${column}) = 'mosaik_outbox') IS NOT 1`;

/** Returns the query that answers a pragma, or undefined if SQLite answers it. */
export function queryForPragma(tokens: readonly Token[], hidesOwnTables: boolean): string | undefined {
  const isOfMain = nameOf(tokens[1]) === "main" && tokens[2]?.word === ".";
  if (tokens[0]?.word !== "pragma" || tokens.length !== (isOfMain ? 4 : 2)) return undefined;
  const name = `pragma_${nameOf(tokens.at(-1))}`;
  if (name !== "pragma_table_list" || !hidesOwnTables) return FIXED_ANSWERS.get(name);
  return `SELECT * FROM ${name} WHERE ${isVisible("name")}${isOfMain ? " AND schema = 'main'" : ""}`;
}

/**
 * Replaces each listing that a statement reads with a subquery.
 *
 * @returns undefined if it reads none
 */
export function rewriteListings(sql: string, tokens: readonly Token[], hidesOwnTables: boolean): string | undefined {
  const wordAt = (at: number): string => tokens[at]?.word ?? "";
  const textOf = (first: number, last: number): string => sql.slice(tokens[first]?.at, tokens[last]?.end);
  if (!QUERY_START.test(`${wordAt(0)} ${wordAt(1)} ${wordAt(2)} `)) return undefined;
  const needsRowid = tokens.some((token) => /^(rowid|_rowid_|oid)$/.test(nameOf(token)));
  let [rewritten, copied] = ["", 0];
  for (const [at, token] of tokens.entries()) {
    const name = nameOf(token);
    const column = hidesOwnTables ? TABLE_COLUMNS.get(name) : undefined;
    if (column === undefined && !FIXED_ANSWERS.has(name)) continue;
    const first = wordAt(at - 1) === "." ? at - 2 : at;
    const last = wordAt(at + 1) === "(" && wordAt(at + 2) === ")" ? at + 2 : at;
    const followsKeyword = /^(from|join)$/.test(wordAt(first - 1)) && !/^(delete|distinct)$/.test(wordAt(first - 2));
    const isInList = /^[,(]$/.test(wordAt(first - 1)) && !token.word.startsWith("'");
    const next = wordAt(last + 1);
    if (!(followsKeyword || isInList) || next === "." || next === "(") continue;
    const end = next === "as" ? last + 2 : AFTER_TABLE.test(next) ? last : last + 1;
    const alias = end === last ? name : textOf(end, end);
    rewritten += sql.slice(copied, tokens[first]?.at);
    rewritten +=
      column === undefined
        ? `(${FIXED_ANSWERS.get(name)}) AS ${alias} `
        : filtered(textOf(first, last), column, alias, needsRowid);
    copied = tokens[end]?.end ?? sql.length;
  }
  return copied === 0 ? undefined : rewritten + sql.slice(copied);
}

/** A subquery has no rowid, so a statement that may need one gets a join, which is slower. */
function filtered(listing: string, column: string, alias: string, needsRowid: boolean): string {
  const visible = `FROM ${listing} WHERE ${isVisible(column)}`;
  if (!needsRowid) return `(SELECT * ${visible}) AS ${alias} `;
  return `(${listing} AS ${alias} CROSS JOIN (SELECT DISTINCT ${column} ${visible}) USING (${column}))`;
}
