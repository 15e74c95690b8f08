/** Recognizes the statements that only maintain a file. Members reject them, so the sending process skips them. */
import { firstWordsOf, statementSpansOf } from "./index.ts";

export type Upkeep = "analyze" | "vacuum" | "incremental-vacuum";

const MAIN = String.raw`(?:main|"main"|'main'|\x60main\x60|\[main\])`;
const NAME = String.raw`(?:[\w$\u0080-\uffff]+|"[^"]*"|'[^']*'|\x60[^\x60]*\x60|\[[^\]]*\])`;
const PAGES = String.raw`(?:[-+] )?\d+`;
/** Members accept `ANALYZE sqlite_schema`, with which a dump creates `sqlite_stat1` before it fills that table. */
const ANALYZE = new RegExp(String.raw`^analyze(?: (?:${MAIN} \. )?(?!\W?sqlite_(?:schema|master)\b)${NAME})?$`);
const VACUUM = new RegExp(`^vacuum(?: ${MAIN})?$`);
const INCREMENTAL_VACUUM = new RegExp(
  String.raw`^pragma (?:${MAIN} \. )?incremental_vacuum(?: = ${PAGES}| \( ${PAGES} \))?$`,
);
/** One more than the longest of these statements has. */
const WORDS_MAX = 9;

/**
 * @param sql - a single statement
 * @returns undefined for any other statement, including `VACUUM INTO`
 */
export function upkeepOf(sql: string): Upkeep | undefined {
  const text = firstWordsOf(sql, WORDS_MAX).join(" ");
  if (ANALYZE.test(text)) return "analyze";
  if (VACUUM.test(text)) return "vacuum";
  return INCREMENTAL_VACUUM.test(text) ? "incremental-vacuum" : undefined;
}

/**
 * Removes `VACUUM` and `PRAGMA incremental_vacuum` from a migration. Databases store the digest of the remaining text,
 * so that text must never change for a script that members accept.
 */
export function removeVacuums(script: string): { readonly sql: string; readonly removed: readonly Upkeep[] } {
  const removed: Upkeep[] = [];
  if (!/vacuum/i.test(script)) return { sql: script, removed };
  let [kept, next] = ["", 0];
  for (const [from, to] of statementSpansOf(script)) {
    const upkeep = upkeepOf(script.slice(from, to));
    if (upkeep === undefined || upkeep === "analyze") continue;
    removed.push(upkeep);
    kept += script.slice(next, from);
    next = to;
  }
  return { sql: kept + script.slice(next), removed };
}
