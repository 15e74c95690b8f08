import { defineCommand } from "../cli-command.ts";
import { OPERATOR_OPTIONS } from "../settings.ts";

const OPTIONS = {
  file: { type: "string", value: "FILE", help: "run the statements in this file" },
  write: { type: "boolean", help: "allow statements that write" },
  url: { type: "string", value: "URL", help: "use this gateway, with MOSAIK_SQL_TOKEN" },
  ...OPERATOR_OPTIONS,
} as const;

export type SqlOptions = typeof OPTIONS;

export const sql = defineCommand({
  name: "sql",
  parameters: "DATABASE [SQL]",
  summary: "runs SQL in a running database",
  details: `
Run it on a node's host, as the service's user, or anywhere with --url. Without
SQL or --file, it reads standard input, and shows a prompt in a terminal. It
stops at the first error, except at the prompt. It is read-only without --write.
A script's transaction is sent as one write of at most 16 MiB, so split a larger
one. At the prompt, a transaction may stay open for 30 seconds. A transaction
that does not end with COMMIT is rolled back.
As in sqlite3, you can use .tables, .schema, .read and .quit.`,
  example: 'mosaik sql stock "SELECT count(*) FROM items" --data-dir data',
  usesNetwork: false,
  options: OPTIONS,
  run: async (call) => (await import("../sql/run-shell.ts")).runShell(call),
});
