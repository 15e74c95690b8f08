/** Runs `mosaik sql`: a script, or a prompt. */
import { createInterface, type Interface } from "node:readline";
import { CliFailure, EXIT, oneLine, wrongUsage } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";
import type { SqlOptions } from "../commands/sql.ts";
import { RemoteConnection } from "./remote-connection.ts";
import { Shell } from "./shell.ts";
import { entriesOf, readScript, splitInput } from "./shell-input.ts";
import { documentOf, show } from "./shell-output.ts";

const KEEP_ALIVE_MS = 10_000;

export async function runShell(call: CliCall<SqlOptions>): Promise<number> {
  const [database = "", sql] = call.arguments;
  const { file } = call.values;
  if (sql !== undefined && file !== undefined) throw wrongUsage("pass either SQL or `--file`");
  const connection = new RemoteConnection(call, database);
  const path = file === "-" ? undefined : file;
  const isInteractive = sql === undefined && file === undefined && process.stdin.isTTY;
  try {
    if (isInteractive) await prompt(call, connection, database);
    else await runScript(call, connection, sql ?? (await readScript(path, "`--file`", call.signals.asked)));
  } finally {
    await connection.close();
  }
  if (!connection.isInTransaction) return EXIT.done;
  throw new CliFailure(EXIT.no, "no-commit", "the transaction was rolled back, because it did not end with COMMIT");
}

/** With `--json`, it prints one document, also after an error. */
async function runScript(
  { output, signals }: CliCall<SqlOptions>,
  connection: RemoteConnection,
  script: string,
): Promise<void> {
  const entries = entriesOf(script);
  if (entries.length === 0) throw wrongUsage("there is no SQL to run");
  const results: object[] = [];
  const shell = new Shell(connection, signals.asked, (answer) => {
    if (!output.isJson) show(output, answer);
    results.push(output.isJson ? documentOf(answer) : {});
  });
  try {
    await shell.run(entries, true);
  } catch (error) {
    if (!(error instanceof CliFailure) || (entries.length === 1 && results.length === 0)) throw error;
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
  const shell = new Shell(connection, signals.asked, (answer) => show(output, answer));
  let pending = "";
  let isRunning = false;
  const ask = (): void => {
    lines.setPrompt(pending === "" ? `${oneLine(database)}${connection.isInTransaction ? "*" : ""}> ` : "...> ");
    lines.prompt();
  };
  lines.on("SIGINT", () => {
    // A statement cannot be taken back, so the user can only stop waiting for it, as in a script.
    if (isRunning) return void process.emit("SIGINT", "SIGINT");
    pending = "";
    clearLine(lines);
    ask();
  });
  try {
    output.note("End each statement with a semicolon. Enter .help for commands, or .quit to leave.");
    ask();
    for await (const line of lines) {
      const input = splitInput(`${pending}${line}\n`);
      pending = input.pending;
      isRunning = true;
      try {
        await shell.run(input.entries);
      } catch (error) {
        if (!(error instanceof CliFailure) || connection.isBroken) throw error;
        output.note(`mosaik: ${error.message}`);
      }
      isRunning = false;
      if (shell.hasQuit) return;
      ask();
    }
  } finally {
    clearInterval(keepAlive);
    lines.close();
  }
}

function clearLine(lines: Interface): void {
  for (const name of ["e", "u"]) lines.write(null, { ctrl: true, name });
  // With TERM=dumb, Node ignores those keys.
  Object.assign(lines, { line: "", cursor: 0 });
  process.stderr.write("^C\n");
}
