import { badOption, wrongCall } from "../errors.ts";
import type { Wait } from "../public-types.ts";
import { orAborted } from "../waits/abort.ts";
import { kindOf } from "./checks.ts";
import { nearestName } from "./spelling.ts";

/**
 * Validates the options of a call. Obvious mistakes are rejected, because the call would otherwise run without the
 * limit that the caller expects.
 *
 * Other unknown fields are ignored, because applications pass one object to several calls. Non-objects are ignored too,
 * because `promise.then(group.when.online)` passes one.
 *
 * @throws `bad-option` for a callback or signal in place of the options, for a `signal` that is not an AbortSignal, and
 *   for a misspelled field if the options have no known field
 */
export function checkCallOptions(options: unknown, known: readonly string[]): void {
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
    throw badOption(field, "is not supported when waiting: write `{ signal: AbortSignal.timeout(5_000) }`");
  }
}

/** Like `checkCallOptions`, for a wait. Rejects a number, because the caller means a timeout and waits take none. */
export function checkWait(options: unknown): void {
  if (typeof options === "number") {
    throw wrongCall(
      "options",
      `expected an options object, got a number: to set a timeout, pass \`{ signal: AbortSignal.timeout(${options}) }\``,
    );
  }
  checkCallOptions(options, ["signal"]);
}

/**
 * Awaits a `close` that has already started. Invalid options are reported only after the close has finished, and
 * `timeoutMs` has no effect.
 */
export async function waitForClose(closing: Promise<void>, options: Wait | undefined): Promise<void> {
  try {
    checkCallOptions(options, ["signal", "timeoutMs"]);
  } catch (mistake) {
    await closing;
    throw mistake;
  }
  return orAborted(closing, options?.signal);
}

const NO_CALLBACK = "callbacks are not supported: use `await` or `for await` on the return value";

/** True for an AbortSignal of any realm. */
export function isSignal(value: unknown): value is AbortSignal {
  if (typeof value !== "object" || value === null) return false;
  return (
    typeof Reflect.get(value, "aborted") === "boolean" && typeof Reflect.get(value, "addEventListener") === "function"
  );
}
