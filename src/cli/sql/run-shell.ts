/** Runs `mosaik sql`: a script, or a prompt. */
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { buffer } from "node:stream/consumers";
import { orAborted } from "../../env/index.ts";
import { endsInComment, splitScript } from "../../sqlite/text/index.ts";
import { type CliCall, EXIT } from "../cli-command.ts";
import { CliFailure, wrongUsage } from "../cli-failure.ts";
import type { SqlOptions } from "../commands/sql.ts";
import { type Output, oneLine } from "../output.ts";
import { RemoteConnection, type SqlAnswer, type SqlValue } from "./remote-connection.ts";

const KEEP_ALIVE_MS = 10_000;
/** A longer value is shown whole, but does not widen its column. */
const WIDTH_MAX = 60;

export async function runShell(call: CliCall<SqlOptions>): Promise<number> {
  const [database = "", sql] = call.arguments;
  const { file } = call.values;
  if (sql !== undefined && file !== undefined) throw wrongUsage("pass either SQL or `--file`");
  const connection = new RemoteConnection(call, database);
  const isInteractive = sql === undefined && file === undefined && process.stdin.isTTY;
  try {
    if (isInteractive) await prompt(call, connection, database);
    else await runScript(call, connection, sql ?? (await readScript(file, call.signals.asked)));
  } finally {
    await connection.close();
  }
  if (!connection.isInTransaction) return EXIT.done;
  throw new CliFailure(EXIT.no, "no-commit", "the transaction was rolled back, because it did not end with COMMIT");
}

async function readScript(file: string | undefined, signal: AbortSignal): Promise<string> {
  let bytes: Buffer;
  try {
    bytes = await orAborted(file === undefined || file === "-" ? buffer(process.stdin) : readFile(file), signal);
  } catch (error) {
    signal.throwIfAborted();
    throw wrongUsage(`cannot read \`--file\` (${(error as NodeJS.ErrnoException).code})`);
  }
  try {
    // Windows PowerShell writes UTF-16.
    return new TextDecoder(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8", { fatal: true }).decode(
      bytes,
    );
  } catch {
    throw wrongUsage("the script must be text in UTF-8");
  }
}

/** With `--json`, it prints one document, also after an error. */
async function runScript({ output }: CliCall<SqlOptions>, connection: RemoteConnection, script: string): Promise<void> {
  const { statements, rest } = splitScript(script);
  if (rest !== "") statements.push(rest);
  if (statements.length === 0) throw wrongUsage("there is no SQL to run");
  const results: object[] = [];
  try {
    for (const [at, sql] of statements.entries()) {
      const answer = await connection.execute(sql, at === statements.length - 1);
      if (!output.isJson) show(output, answer);
      results.push(output.isJson ? documentOf(answer) : {});
    }
  } catch (error) {
    if (!(error instanceof CliFailure) || statements.length === 1) throw error;
    const text = `statement ${results.length + 1} failed: ${error.message}`;
    throw new CliFailure(error.exitCode, error.code, text, output.isJson ? { results } : {});
  }
  if (output.isJson && !connection.isInTransaction) output.print({ results }, "");
}

async function prompt(
  { output, signals }: CliCall<SqlOptions>,
  connection: RemoteConnection,
  database: string,
): Promise<void> {
  await connection.execute("SELECT 1", false);
  const lines = createInterface({ input: process.stdin, output: process.stderr, signal: signals.asked });
  const keepAlive = setInterval(() => void connection.keepAlive(), KEEP_ALIVE_MS);
  let pending = "";
  const ask = (): void => {
    lines.setPrompt(pending === "" ? `${oneLine(database)}${connection.isInTransaction ? "*" : ""}> ` : "...> ");
    lines.prompt();
  };
  try {
    output.note("End each statement with a semicolon. Press Ctrl+D to leave.");
    ask();
    for await (const line of lines) {
      const text = `${pending}${line}\n`;
      const { statements, rest } = splitScript(text);
      pending = rest === "" && endsInComment(text) ? "/* " : rest;
      try {
        for (const sql of statements) show(output, await connection.execute(sql, false));
      } catch (error) {
        if (!(error instanceof CliFailure) || connection.isBroken) throw error;
        output.note(`mosaik: ${error.message}`);
      }
      ask();
    }
  } finally {
    clearInterval(keepAlive);
    lines.close();
  }
}

function show(output: Output, answer: SqlAnswer): void {
  const { columns, rows, changes } = answer;
  if (output.isJson) return output.print(documentOf(answer), "");
  const texts = columns.length === 0 ? [] : [columns.map(oneLine), ...rows.map((row) => row.map(textOf))];
  const widths = columns.map((_, at) => texts.reduce((most, row) => Math.max(most, row[at]?.length ?? 0), 0));
  for (const row of texts)
    output.line(
      row
        .map((text, at) => (at === row.length - 1 ? text : text.padEnd(Math.min(WIDTH_MAX, widths[at] ?? 0))))
        .join("   "),
    );
  if (changes > 0) output.note(`${changes} ${changes === 1 ? "row" : "rows"} changed`);
}

/** A join can have two columns of one name, so the later one gets its number. */
function documentOf({ columns: names, rows, changes }: SqlAnswer): object {
  const columns = names.map((name, at) => (names.indexOf(name) === at ? name : `${name}:${at + 1}`));
  return { columns, rows: rows.map((row) => Object.fromEntries(columns.map((name, at) => [name, row[at]]))), changes };
}

function textOf(cell: SqlValue): string {
  return cell instanceof Uint8Array ? `x'${Buffer.from(cell).toString("hex")}'` : oneLine(String(cell ?? "NULL"));
}
