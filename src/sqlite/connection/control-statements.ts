/**
 * Recognizes the statements that a connection handles itself, because they concern it or the file, and not the data.
 */
import { type Boundary, boundaryOf, firstWordsOf, splitScript } from "../text/index.ts";
import { type Upkeep, upkeepOf } from "../text/upkeep.ts";
import { type PragmaAnswer, tuningAnswerOf } from "./tuning-pragmas.ts";

export type Control =
  | Boundary
  | { readonly type: "savepoint" | "release" | "rollback-to"; readonly name: string }
  /** Without a value, it is a question. */
  | { readonly type: "foreign-keys"; readonly isOn: boolean | undefined }
  | { readonly type: "tuning"; readonly answer: PragmaAnswer }
  | { readonly type: "upkeep"; readonly kind: Upkeep };

const SAVEPOINT = /^(?:(savepoint)|(release)(?: savepoint)?|rollback(?: transaction)? to(?: savepoint)?) (.+)$/s;
const PRAGMA = /^pragma (?:main \. )?(\w+)(?: = (.+)| \( (.+) \))?$/s;
const FIRST_WORD = /^(begin|commit|end|rollback|savepoint|release|pragma|analyze|vacuum)$/;
/** Most statements start like this, and need no tokens. */
const ORDINARY_START = /^(select|insert|update|delete)/i;
const WORDS_MAX = 10;

/** Undefined for an ordinary statement, and for anything malformed, which SQLite then rejects. */
export function controlOf(sql: string): Control | undefined {
  if (ORDINARY_START.test(sql) || !FIRST_WORD.test(firstWordsOf(sql, 1)[0] ?? "")) return undefined;
  const words = firstWordsOf(sql, WORDS_MAX);
  const { statements, rest } = splitScript(sql);
  if (words.length === WORDS_MAX || statements.length + Number(rest !== "") > 1) return undefined;
  const boundary = boundaryOf(sql);
  if (boundary !== undefined) return boundary;
  const kind = upkeepOf(sql);
  if (kind !== undefined) return { type: "upkeep", kind };
  const text = words.join(" ");
  const [, savepoint, release, name] = SAVEPOINT.exec(text) ?? [];
  if (name !== undefined)
    return { type: savepoint ? "savepoint" : release ? "release" : "rollback-to", name: unquoted(name) };
  const [, pragma = "", assigned, value = assigned] = PRAGMA.exec(text) ?? [];
  if (pragma === "foreign_keys")
    return {
      type: "foreign-keys",
      isOn: value === undefined ? undefined : /^(on|true|yes|0*[1-9]\d*)$/.test(unquoted(value)),
    };
  const answer = tuningAnswerOf(pragma, value);
  return answer && { type: "tuning", answer };
}

/** True for a pragma that the connection answers without the database. */
export function isOwnPragma(control: Control | undefined): boolean {
  return control?.type === "foreign-keys" || control?.type === "tuning";
}

/** True for `BEGIN`, `COMMIT` and `ROLLBACK`. */
export function isBoundary(control: Control | undefined): boolean {
  return control?.type === "begin" || control?.type === "commit" || control?.type === "rollback";
}

/** The last statement of a script needs no semicolon. */
export function statementsOf(script: string): readonly string[] {
  const { statements, rest } = splitScript(script);
  return rest === "" ? statements : [...statements, rest];
}

/** True if these statements start a transaction, and leave it open. */
export function endsInTransaction(statements: readonly string[]): boolean {
  return statements.map(controlOf).findLast(isBoundary)?.type === "begin";
}

function unquoted(name: string): string {
  return name.replace(/^["'`[](.*).$/s, "$1");
}
