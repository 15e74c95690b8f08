import { badOption, wrongCall } from "../errors.ts";
import { type Logger, silentLogger } from "../logging/logger.ts";
import { checkFields, kindOf } from "./checks.ts";
import type { FieldNames } from "./field-names.ts";
import { nearestName } from "./spelling.ts";

/**
 * Unknown options are logged once. This is for released methods, because applications pass one object to several calls.
 */
export interface LogUnknown {
  readonly method: string;
  readonly logger: Logger;
}

/** Unknown options are rejected, and so is anything but an object. This is for new methods. */
export interface RejectUnknown {
  /** Options of other calls, each with a hint about where it belongs. */
  readonly elsewhere: Readonly<Record<string, string>>;
}

/**
 * Validates the options of a public method. Obvious mistakes are always rejected, because the call would otherwise run
 * without the limit that the caller expects. `policy` decides about other unknown options.
 *
 * `LogUnknown` accepts non-objects, because `promise.then(group.when.online)` passes one. Frequent methods should skip
 * this call if they got no options, so that they do not allocate a policy.
 *
 * @throws `bad-option` for a callback or signal in place of the options, for a `signal` that is not an AbortSignal, and
 *   for a misspelled field if the options have no known field
 */
export function checkOptions<Options, const Names extends readonly string[]>(
  options: Options,
  known: FieldNames<Options, Names>,
  policy: LogUnknown | RejectUnknown,
): void {
  if ("elsewhere" in policy) {
    rejectMistakes(options, known);
    checkFields(options, "options", known, policy.elsewhere);
  } else {
    rejectMistakes(options, known);
    logUnknownOptions(options, known, policy);
  }
}

/**
 * The logging part of `checkOptions`, for methods that have never rejected a mistake, or that have dedicated checks.
 */
export function logUnknownOptions<Options, const Names extends readonly string[]>(
  options: Options,
  known: FieldNames<Options, Names>,
  policy: LogUnknown,
): void {
  if (typeof options !== "object" || options === null) return;
  for (const field of Object.keys(options)) {
    if (known.includes(field) || Reflect.get(options, field) === undefined) continue;
    logIgnoredOption(policy.logger, policy.method, field);
  }
}

/** Option names come from the application, so the number and the length of those that are remembered need a bound. */
const LOGGED_MAX = 256;
const NAME_LENGTH_MAX = 128;
/** What has been logged. Each node has a dedicated logger object, so this is per node, and is freed with the node. */
const LOGGED = new WeakMap<Logger, Set<string>>();

/** Logs that a method ignores an option, once per node. */
function logIgnoredOption(logger: Logger, method: string, name: string): void {
  if (logger === silentLogger) return;
  const logged = LOGGED.get(logger) ?? new Set<string>();
  const option = name.slice(0, NAME_LENGTH_MAX);
  const id = `${method} ${option}`;
  if (logged.size === LOGGED_MAX || logged.has(id)) return;
  LOGGED.set(logger, logged.add(id));
  logger.warn({ method, option }, `\`${method}\` ignores the option \`${option}\`: remove it, or check its spelling`);
}

function rejectMistakes(options: unknown, known: readonly string[]): void {
  if (typeof options === "function") throw wrongCall("options", NO_CALLBACK);
  if (typeof options !== "object" || options === null) return;
  if (isSignal(options)) throw badOption("signal", "must be passed in an options object: write `{ signal }`");
  const signal: unknown = Reflect.get(options, "signal");
  if (signal !== undefined && !isSignal(signal)) {
    const isController = typeof signal === "object" && signal !== null && isSignal(Reflect.get(signal, "signal"));
    const problem = isController
      ? "must be an AbortSignal, got an AbortController: pass its `signal`"
      : `must be an AbortSignal, got ${kindOf(signal)}`;
    throw badOption("signal", problem);
  }
  const fields = Object.keys(options);
  if (fields.some((field) => known.includes(field))) return;
  for (const field of fields) {
    const meant = nearestName(field, known);
    if (meant !== undefined) throw badOption(field, `is unknown; did you mean \`${meant}\`?`);
    if (!/^timeout(Ms)?$/.test(field)) continue;
    throw badOption(
      field,
      "is not supported by this call: to end it after a time, write `{ signal: AbortSignal.timeout(5_000) }`",
    );
  }
}

/** The options of every call that waits. */
export const DEADLINE = ["signal", "timeoutMs"] as const;

/** Like `checkOptions`, for a wait. Rejects a number, because the caller means a timeout. */
export function checkWait(options: unknown, policy: LogUnknown): void {
  if (typeof options === "number") {
    throw wrongCall(
      "options",
      `expected an options object, got a number: to set a timeout, pass \`{ timeoutMs: ${options} }\``,
    );
  }
  checkOptions(options, DEADLINE, policy);
}

const NO_CALLBACK = "callbacks are not supported: use `await` or `for await` on the return value";

/** True for an AbortSignal of any realm. */
export function isSignal(value: unknown): value is AbortSignal {
  if (typeof value !== "object" || value === null) return false;
  return (
    typeof Reflect.get(value, "aborted") === "boolean" && typeof Reflect.get(value, "addEventListener") === "function"
  );
}
