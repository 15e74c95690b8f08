/** Runs statements, and the dot commands that `mosaik sql` shares with `sqlite3`. */
import { wrongUsage } from "../../terminal/index.ts";
import type { RemoteConnection } from "./remote-connection.ts";
import { entriesOf, readScript } from "./shell-input.ts";
import type { ShellAnswer } from "./shell-output.ts";
import { StatementSender } from "./statement-sender.ts";

const READ_DEPTH_MAX = 16;
const HELP = [
  ".tables [PATTERN]   list the tables and views, or those that are LIKE the pattern",
  ".schema [PATTERN]   show their CREATE statements, with indexes and triggers",
  ".read FILE          run the statements in a file",
  ".quit               leave",
];

export class Shell {
  hasQuit = false;
  readonly #connection: RemoteConnection;
  readonly #sender: StatementSender;
  readonly #signal: AbortSignal;
  readonly #onAnswer: (answer: ShellAnswer) => void;
  #readDepth = 0;

  constructor(connection: RemoteConnection, signal: AbortSignal, onAnswer: (answer: ShellAnswer) => void) {
    this.#connection = connection;
    this.#sender = new StatementSender(connection, onAnswer);
    this.#signal = signal;
    this.#onAnswer = onAnswer;
  }

  /**
   * Runs entries up to the first error or `.quit`.
   *
   * @param isFinal - no input follows
   * @throws `CliFailure`
   */
  async run(entries: readonly string[], isFinal = false): Promise<void> {
    try {
      await this.#runEntries(entries, isFinal);
    } catch (error) {
      this.#sender.discard();
      throw error;
    }
    await this.#sender.flush();
  }

  async #runEntries(entries: readonly string[], isFinal: boolean): Promise<void> {
    for (const [at, entry] of entries.entries()) {
      if (this.hasQuit) return;
      if (entry.startsWith(".")) await this.#runCommand(entry);
      else await this.#sender.send(entry, isFinal && at === entries.length - 1);
    }
  }

  async #runCommand(line: string): Promise<void> {
    const [, name, given = ""] = /^(\S+?)(?:\s+(.*?))?;?$/s.exec(line) ?? [];
    const argument = given.replace(/^(["'])(.*)\1$/, "$2");
    const pattern = argument.replaceAll("'", "''") || "%";
    const objects = `sqlite_schema WHERE name NOT GLOB 'sqlite_*' AND tbl_name LIKE '${pattern}'`;
    if (name !== ".read") await this.#sender.flush();
    switch (name) {
      case ".tables":
        return this.#list(`SELECT name FROM ${objects} AND type IN ('table', 'view') ORDER BY name`);
      case ".schema":
        return this.#list(`SELECT sql || ';' AS sql FROM ${objects}`);
      case ".read":
        return this.#read(argument);
      case ".help":
        return this.#onAnswer({ columns: ["help"], rows: HELP.map((text) => [text]), changes: 0, isListing: true });
      case ".quit":
      case ".exit":
        this.hasQuit = true;
        return;
      default:
        throw wrongUsage(`unknown command \`${name}\`: use .tables, .schema, .read, .help or .quit`);
    }
  }

  async #list(sql: string): Promise<void> {
    this.#onAnswer({ ...(await this.#connection.execute(sql, false)), isListing: true });
  }

  async #read(file: string): Promise<void> {
    if (file === "") throw wrongUsage("`.read` needs the path of a file");
    if (this.#readDepth === READ_DEPTH_MAX)
      throw wrongUsage("`.read` is nested too deeply: check for a file that reads itself");
    const script = await readScript(file, `\`${file}\``, this.#signal);
    this.#readDepth++;
    await this.#runEntries(entriesOf(script), false).finally(() => this.#readDepth--);
  }
}
