import { badOption, wrongCall } from "../errors.ts";
import { checkFields, kindOf } from "./checks.ts";
import type { FieldNames } from "./field-names.ts";

/**
 * Validates the options of a public method.
 *
 * @param elsewhere - options of other calls, each with a hint about where it belongs
 * @throws `bad-option` for anything but an object, for an unknown field, and for a `signal` that is not an AbortSignal
 */
export function checkOptions<Options, const Names extends readonly string[]>(
  options: Options,
  known: FieldNames<Options, Names>,
  elsewhere?: Readonly<Record<string, string>>,
): void {
  if (typeof options === "function") throw wrongCall("options", NO_CALLBACK);
  if (typeof options === "object" && options !== null) checkDeadline(options, known);
  checkFields(options, "options", known, elsewhere);
}

/**
 * Like `checkOptions`, but ignores a primitive value, because the method may serve as a callback, as in
 * `process.once("SIGTERM", network.close)`.
 */
export function checkOptionsIfAny<Options, const Names extends readonly string[]>(
  options: Options,
  known: FieldNames<Options, Names>,
): void {
  if (Object(options) === options) checkOptions(options, known);
}

function checkDeadline(options: object, known: readonly string[]): void {
  if (isSignal(options)) throw badOption("signal", "must be passed in an options object: write `{ signal }`");
  const signal: unknown = Reflect.get(options, "signal");
  if (signal !== undefined && !isSignal(signal)) {
    const isController = typeof signal === "object" && signal !== null && isSignal(Reflect.get(signal, "signal"));
    const problem = isController
      ? "must be an AbortSignal, got an AbortController: pass its `signal`"
      : `must be an AbortSignal, got ${kindOf(signal)}`;
    throw badOption("signal", problem);
  }
  if (known.includes("timeoutMs") || !known.includes("signal")) return;
  const timeout = ["timeout", "timeoutMs"].find((field) => field in options);
  if (timeout === undefined) return;
  throw badOption(
    timeout,
    "is not supported by this call: to end it after a time, write `{ signal: AbortSignal.timeout(5_000) }`",
  );
}

/** The options of every call that waits. */
export const DEADLINE = ["signal", "timeoutMs"] as const;

/** Like `checkOptionsIfAny`, for a wait. Rejects a number, because the caller means a timeout. */
export function checkWait(options: unknown): void {
  if (typeof options === "number") {
    throw wrongCall(
      "options",
      `expected an options object, got a number: to set a timeout, pass \`{ timeoutMs: ${options} }\``,
    );
  }
  checkOptionsIfAny(options, DEADLINE);
}

const NO_CALLBACK = "callbacks are not supported: use `await` or `for await` on the return value";

/** True for an AbortSignal of any realm. */
export function isSignal(value: unknown): value is AbortSignal {
  if (typeof value !== "object" || value === null) return false;
  return (
    typeof Reflect.get(value, "aborted") === "boolean" && typeof Reflect.get(value, "addEventListener") === "function"
  );
}
