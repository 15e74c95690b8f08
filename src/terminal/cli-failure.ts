import { isWrongSetting } from "../settings/index.ts";
import { EXIT } from "./exit-codes.ts";

/** An error that ends a command with an exit code and a message. `code` and `fields` appear in `--json` output. */
export class CliFailure extends Error {
  readonly exitCode: number;
  readonly code: string;
  readonly fields: object;

  constructor(exitCode: number, code: string, message: string, fields: object = {}) {
    super(message);
    this.name = "CliFailure";
    this.exitCode = exitCode;
    this.code = code;
    this.fields = fields;
  }
}

/** @param message - must not include an argument's value, which may be a secret */
export function wrongUsage(message: string): CliFailure {
  return new CliFailure(EXIT.usage, "usage", message);
}

/**
 * Converts any error to a failure. Library errors are recognized by their fields, because this file does not load the
 * library.
 */
export function failureOf(error: unknown): CliFailure {
  if (error instanceof CliFailure) return error;
  if (isWrongSetting(error)) return wrongUsage(error.message);
  const { cause } = (error ?? {}) as Partial<Error>;
  // A source of tickets has failed, and its message names the variable.
  if (cause instanceof Error && cause.name === "TicketObjection")
    return new CliFailure(EXIT.unreachable, "no-ticket", cause.message);
  const { message = String(error), code = "failed", outcome } = (error ?? {}) as Partial<CliFailure> & FromLibrary;
  return new CliFailure(exitCodeOf(code, outcome), code, message, outcome === undefined ? {} : { outcome });
}

interface FromLibrary {
  readonly outcome?: string;
}

const WRONG_USAGE = new Set([
  "bad-option",
  "definition-conflict",
  "insecure-listen",
  "address-in-use",
  "not-encodable",
  "too-large",
]);
const UNREACHABLE = new Set(["group-offline", "dial-failed", "not-ready", "overloaded"]);

function exitCodeOf(code: string, outcome: string | undefined): number {
  if (WRONG_USAGE.has(code)) return EXIT.usage;
  if (outcome === "unknown") return EXIT.unknown;
  return UNREACHABLE.has(code) ? EXIT.unreachable : EXIT.no;
}

/** For a command on collections that was given the name of a database. */
export function databaseFailure(group: string): CliFailure {
  const fix = "use `mosaik sql`";
  return new CliFailure(
    EXIT.no,
    "no-collections",
    `group \`${group}\` is a SQLite database, so it has no collections: ${fix}`,
  );
}
