/** Prints the results of `mosaik sql`. */
import { type Output, oneLine, plainText } from "../../terminal/index.ts";
import type { SqlAnswer, SqlValue } from "./remote-connection.ts";

/** A longer value is shown whole, but does not widen its column. */
const WIDTH_MAX = 60;

export interface ShellAnswer extends SqlAnswer {
  /** Its one column is printed without a heading, and keeps its tabs. */
  readonly isListing?: boolean;
  /** Replaces `changes`, except in JSON. */
  readonly shownChanges?: number;
}

export function show(output: Output, answer: ShellAnswer): void {
  const { rows, shownChanges: changes = answer.changes, isListing } = answer;
  if (output.isJson) return output.print(documentOf(answer), "");
  for (const line of isListing ? rows.flat().flatMap((cell) => linesOf(cell, "\t")) : tableOf(answer))
    output.line(line);
  if (changes > 0) output.note(`${changes} ${changes === 1 ? "row" : "rows"} changed`);
}

/** A join can have two columns of one name, so the later one gets its number. */
export function documentOf({ columns: names, rows, changes }: SqlAnswer): object {
  const columns = names.map((name, at) => (names.indexOf(name) === at ? name : `${name}:${at + 1}`));
  return { columns, rows: rows.map((row) => Object.fromEntries(columns.map((name, at) => [name, row[at]]))), changes };
}

function tableOf({ columns, rows }: SqlAnswer): string[] {
  const texts = columns.length === 0 ? [] : [columns.map(oneLine), ...rows.flatMap(splitRow)];
  const widths = columns.map((_, at) => texts.reduce((most, row) => Math.max(most, row[at]?.length ?? 0), 0));
  return texts.map((row) =>
    row
      .map((text, at) => (at === row.length - 1 ? text : text.padEnd(Math.min(WIDTH_MAX, widths[at] ?? 0))))
      .join("   "),
  );
}

/** Continues each value that has line breaks in its own column. */
function splitRow(row: readonly SqlValue[]): string[][] {
  const cells = row.map((cell) => linesOf(cell, "    "));
  return Array.from({ length: Math.max(...cells.map(({ length }) => length)) }, (_, at) =>
    cells.slice(0, cells.findLastIndex(({ length }) => at < length) + 1).map((lines) => lines[at] ?? ""),
  );
}

function linesOf(cell: SqlValue, tab: string): string[] {
  const text = cell instanceof Uint8Array ? `x'${Buffer.from(cell).toString("hex")}'` : String(cell ?? "NULL");
  return text.split(/\r?\n/).map((line) => line.split("\t").map(plainText).join(tab));
}
