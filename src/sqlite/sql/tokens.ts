/**
 * The tokens of a statement that mosaik rewrites or runs itself. They decide a command's effect, so changing them needs
 * a new version.
 */
import { firstWordsOf, tokensOf } from "../text/index.ts";

export interface Token {
  /** In lower case, and with its quotes, so that no quoted name equals a keyword. */
  readonly word: string;
  readonly at: number;
  readonly end: number;
}

/** SQLite ignores the case of ASCII letters only, as does its `lower`. */
export const foldCase = (name: string): string => name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

export const quote = (name: string): string => `"${name.replaceAll('"', '""')}"`;

/** Whether the first statement is of a kind that mosaik may run itself. */
export const hasInterceptedStart = (sql: string): boolean =>
  /\b(alter|drop|pragma)\b/i.test(sql) && /^(alter|drop|pragma)$/.test(firstWordsOf(sql, 1)[0] ?? "");

/**
 * Whether version 3 may have to run or rewrite the statement. Words inside of values must not count, because the tokens
 * of a bulk insert could exhaust the memory of all members.
 */
export function mayBeIntercepted(sql: string): boolean {
  if (hasInterceptedStart(sql)) return true;
  if (!/\b(sqlite|pragma)_/i.test(sql)) return false;
  for (const { text } of tokensOf(sql)) if (/^\W?(sqlite|pragma)_\w+\W?$/i.test(text)) return true;
  return false;
}

/** Reads up to the semicolon that ends the first statement, which must not create a trigger. */
export function firstStatementOf(sql: string): Token[] {
  const tokens: Token[] = [];
  for (const { text, at } of tokensOf(sql)) {
    const last = tokens.at(-1);
    if (text === ";" && last !== undefined) break;
    if (text === ";") continue;
    const [word, end] = [foldCase(text), at + text.length];
    const isAfterDoubledQuote = last?.end === at && /^["'`]/.test(text) && sql[last.at] === text[0];
    if (isAfterDoubledQuote) tokens[tokens.length - 1] = { word: last.word + word, at: last.at, end };
    else tokens.push({ word, at, end });
  }
  return tokens;
}

/** Returns the name that a token stands for, in lower case. */
export function nameOf(token: Token | undefined): string {
  const word = token?.word ?? "";
  const mark = word.charAt(0);
  if (mark === "[") return word.slice(1, -1);
  return /["'`]/.test(mark) ? word.slice(1, -1).replaceAll(mark + mark, mark) : word;
}

/** Whether there are only comments and semicolons. */
export const isBlank = (sql: string): boolean => !/[^\s;]/.test(sql.replace(/--[^\n]*|\/\*.*?(\*\/|$)/gs, ""));
