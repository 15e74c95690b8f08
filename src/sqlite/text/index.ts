/**
 * Reads SQL without SQLite: its words, where statements end, and the names of parameters. It takes linear time, and the
 * CLI uses it too.
 */

const WORD = String.raw`[\w$\u0080-\uffff]`;
/** A doubled quote reads as two adjacent tokens, which is good enough here. Only the group is not a comment. */
const TOKEN = new RegExp(
  String.raw`--[^\n]*|/\*[^]*?(?:\*/|$)|\ufeff|('[^']*'?|"[^"]*"?|\x60[^\x60]*\x60?|\[[^\]]*\]?|\?\d*|[:@]?${WORD}+|\S)`,
  "g",
);
const TRIGGER = /^(explain (query plan )?)?create (temp |temporary )?trigger\b/;
const BEGIN = /^begin( deferred| immediate| exclusive)?( transaction)?( readonly)?$/;
const END = /^(commit|end|rollback)( transaction)?$/;
/** One more than the longest `BEGIN` has. */
const BOUNDARY_WORDS = 5;

export type Boundary =
  | { readonly type: "begin"; readonly isReadOnly: boolean }
  | { readonly type: "commit" | "rollback" };

interface Token {
  readonly text: string;
  readonly at: number;
}

/**
 * Skips comments. The effect of a command depends on these tokens, so changing them needs a new version of the
 * commands.
 */
export function* tokensOf(sql: string): Generator<Token, void, void> {
  for (const { 1: text, index: at } of sql.matchAll(TOKEN)) if (text !== undefined) yield { text, at };
}

/** The first tokens of a statement, in lower case, and without semicolons. */
export function firstWordsOf(sql: string, count: number): string[] {
  const words: string[] = [];
  for (const { text } of tokensOf(sql)) if (text !== ";" && words.push(text.toLowerCase()) === count) break;
  return words;
}

/** Recognizes a statement that starts or ends a transaction. */
export function boundaryOf(sql: string): Boundary | undefined {
  if (/^(select|insert|update|delete)/i.test(sql)) return undefined;
  const text = firstWordsOf(sql, BOUNDARY_WORDS).join(" ");
  if (BEGIN.test(text)) return { type: "begin", isReadOnly: text.endsWith("readonly") };
  return END.test(text) ? { type: text.startsWith("rollback") ? "rollback" : "commit" } : undefined;
}

/**
 * @returns the statements that end with a semicolon, and the text after them, which is empty if it has only comments
 */
export function splitScript(script: string): { readonly statements: string[]; readonly rest: string } {
  const statements: string[] = [];
  for (const [from, to] of statementSpansOf(script)) {
    if (to === script.length) return { statements, rest: script.slice(from) };
    statements.push(script.slice(from, to));
  }
  return { statements, rest: "" };
}

/**
 * Yields the offsets of each statement's first token and of its semicolon, or the script's length if the last statement
 * has none.
 */
export function* statementSpansOf(script: string): Generator<readonly [from: number, to: number], void, void> {
  let [from, start, ending] = [-1, "", ""];
  for (const { text, at } of tokensOf(script)) {
    if (text === ";" && from < 0) continue;
    if (from < 0) from = at;
    const word = text.length > "temporary".length ? "" : text.toLowerCase();
    // The body of a trigger has semicolons too.
    if (text === ";" && (ending === "; end" || !TRIGGER.test(start))) {
      yield [from, at];
      [from, start, ending] = [-1, "", ""];
      continue;
    }
    if (start.length < "explain query plan create temporary trigger".length) start += `${word} `;
    ending = ending === ";" && word === "end" ? "; end" : word;
  }
  if (from >= 0) yield [from, script.length];
}

/** Whether the text ends inside a block comment, which a prompt must keep for its next line. */
export function endsInComment(sql: string): boolean {
  if (!sql.includes("/*")) return false;
  let last = "";
  for (const [text] of sql.matchAll(TOKEN)) last = text;
  return last.startsWith("/*") && !last.slice(2).endsWith("*/");
}

/** The name of each parameter with its prefix, in SQLite's order. A plain `?` has none. */
export function parameterNamesOf(sql: string): (string | undefined)[] {
  const names: (string | undefined)[] = [];
  const known = new Set<string>();
  for (const { text } of tokensOf(sql)) {
    // SQLite rejects a higher number.
    if (/^\?\d+$/.test(text) && Number(text.slice(1)) <= 32_766) names[Number(text.slice(1)) - 1] ??= text;
    else if (text === "?") names.push(undefined);
    else if (/^[:@$]./.test(text) && !known.has(text)) {
      known.add(text);
      names.push(text);
    }
  }
  return Array.from(names);
}
