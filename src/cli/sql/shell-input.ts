/** Reads the input of `mosaik sql`, and splits it into statements and dot commands. */
import { readFile } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { orAborted } from "../../env/index.ts";
import { endsInComment, splitScript } from "../../sqlite/text/index.ts";
import { utf8Text, wrongUsage } from "../../terminal/index.ts";

const DOT_LINE = /^([ \t]*\.[a-z].*)$/im;

/**
 * As in `sqlite3`, a line that starts with a dot is a command only between statements.
 *
 * @returns `pending`, which further input must follow
 */
export function splitInput(text: string): { readonly entries: string[]; readonly pending: string } {
  const entries: string[] = [];
  let pending = "";
  for (const [at, part] of text.split(DOT_LINE).entries()) {
    if (at % 2 === 0) {
      const { statements, rest } = splitScript(pending + part);
      for (const sql of statements) entries.push(sql);
      pending = rest === "" && endsInComment(pending + part) ? "/* " : rest;
    } else if (pending === "") entries.push(part.trim());
    else pending += part;
  }
  return { entries, pending };
}

/** Splits a whole script, whose last statement needs no semicolon. */
export function entriesOf(script: string): readonly string[] {
  const { entries, pending } = splitInput(script);
  return splitScript(pending).rest === "" ? entries : [...entries, pending];
}

/**
 * @param file - undefined for standard input
 * @param subject - names the file in an error
 */
export async function readScript(file: string | undefined, subject: string, signal: AbortSignal): Promise<string> {
  let bytes: Buffer;
  try {
    bytes = await orAborted(file === undefined ? buffer(process.stdin) : readFile(file), signal);
  } catch (error) {
    signal.throwIfAborted();
    throw wrongUsage(`cannot read ${subject} (${(error as NodeJS.ErrnoException).code})`);
  }
  return utf8Text("the script", bytes);
}
