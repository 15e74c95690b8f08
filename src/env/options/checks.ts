import { types } from "node:util";
import { badOption } from "../errors.ts";
import { LIMITS } from "../limits.ts";
import type { FieldNames } from "./field-names.ts";
import { nearestName } from "./spelling.ts";

/** Checks a name that peers exchange: a non-empty, well-formed string of at most `bytesMax` bytes. */
export function checkName(option: string, name: unknown, bytesMax: number = LIMITS.nameBytesMax): void {
  if (typeof name !== "string") throw badOption(option, `must be a string, got ${kindOf(name)}`);
  if (name.length === 0) throw badOption(option, "must not be empty");
  if (Buffer.from(name).toString() !== name) throw badOption(option, "must be well-formed Unicode");
  const bytes = Buffer.byteLength(name);
  if (bytes > bytesMax) throw badOption(option, `must be at most ${bytesMax} bytes, got ${bytes}`);
}

/**
 * Checks that an options object has only known fields. An unknown field is misspelled or belongs to a different call.
 *
 * @param known - the fields that this call reads
 * @param elsewhere - fields of other calls, each with a hint about where it belongs
 */
export function checkFields<Options, const Names extends readonly string[]>(
  value: Options,
  option: string,
  known: FieldNames<Options, Names>,
  elsewhere: Readonly<Record<string, string>> = {},
): asserts value is Options & object {
  if (typeof value !== "object" || value === null || Array.isArray(value) || types.isPromise(value)) {
    throw badOption(option, `must be an object, got ${kindOf(value)}`);
  }
  for (const field of Object.keys(value)) {
    if (!known.includes(field)) throw badOption(field, `is unknown; ${adviceOn(field, known, elsewhere)}`);
  }
}

function adviceOn(field: string, known: readonly string[], elsewhere: Readonly<Record<string, string>>): string {
  if (Object.hasOwn(elsewhere, field)) return `${elsewhere[field]}`;
  const meant = nearestName(field, known);
  return meant === undefined ? `valid options are ${known.join(", ")}` : `did you mean \`${meant}\`?`;
}

/** Converts a string of digits, as from an environment variable, to a number. Returns other values unchanged. */
export function parseNumber(value: unknown): unknown {
  return typeof value === "string" && /^\s*\d+(\.\d+)?\s*$/.test(value) ? Number(value) : value;
}

/** @throws `bad-option` */
export function checkBoolean(option: string, value: unknown): boolean {
  if (typeof value === "boolean") return value;
  throw badOption(option, `must be true or false, got ${kindOf(value)}`);
}

/**
 * Accepts no string. For an option that may come from the environment, call `parseNumber` first.
 *
 * @throws `bad-option`
 */
export function checkInteger(option: string, value: unknown, min: number, max = Number.MAX_SAFE_INTEGER): number {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= min && value <= max) return value;
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
  throw badOption(option, `must be an integer ${range}, got ${kindOf(value)}`);
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

/**
 * Validates a `timeoutMs` option.
 *
 * @throws `bad-option`
 */
export function checkTimeout(given: unknown): number {
  const timeoutMs = parseNumber(given);
  if (typeof timeoutMs === "number" && timeoutMs > 0) return timeoutMs;
  throw badOption("timeoutMs", "must be a positive number of milliseconds, or `Infinity` for no timeout");
}

/** Describes an invalid value for an error message. Omits the content of strings, which may be secrets. */
export function kindOf(value: unknown): string {
  if (value === undefined || value === null || typeof value === "number" || typeof value === "boolean")
    return `${value}`;
  if (value === "") return "an empty string";
  if (Array.isArray(value)) return "an array";
  if (types.isPromise(value)) return "a promise (is an `await` missing?)";
  if (types.isDate(value)) return Number.isNaN(value.getTime()) ? "an invalid Date" : "a Date";
  return typeof value === "object" ? "an object" : `a ${typeof value}`;
}

/** Checks that a value is a synchronous function. Async functions and generators are recognized without a call. */
export function checkSynchronous(option: string, value: unknown): void {
  if (typeof value !== "function") throw badOption(option, `must be a function, got ${kindOf(value)}`);
  const kind = Object.prototype.toString.call(value);
  if (kind !== "[object Function]") {
    const fix = kind === "[object AsyncFunction]" ? ": remove `async`, and do asynchronous work before the call" : "";
    throw badOption(option, `must be synchronous, got ${kind.slice(8, -1)}${fix}`);
  }
  // The source of a method named `class` also starts with `class`.
  if (/^class\b(?!\s*\()/.test(Function.prototype.toString.call(value))) {
    throw badOption(option, "must be a function, got a class: write `() => new ...()`");
  }
}

/**
 * Returns the result of a command or query. Throws if it is a promise, because replicas cannot await it.
 *
 * @param name - the command or query, for the message
 */
export function checkNotPromise(option: string, result: unknown, name?: string): unknown {
  if (typeof result !== "object" || result === null || !("then" in result)) return result;
  if (typeof result.then !== "function") return result;
  // Avoid an unhandled rejection. The error below reports the real mistake.
  Promise.resolve(result).catch(() => {});
  const whole = name === undefined ? option : `${option}.${name}`;
  throw badOption(
    whole,
    "must be synchronous, but returned a promise: do asynchronous work before the call, and pass the result as input",
  );
}

/**
 * For the option of `execute` if it is present. A missing header must not turn into a call that is unsafe to repeat.
 *
 * @throws `bad-option`
 */
export function checkIdempotencyKey(key: unknown): string {
  if (typeof key === "string" && key !== "") return key;
  // The portable client has this function, and cannot load the module of Node that `kindOf` needs.
  const got = key === "" ? "an empty one" : Object(key) === key ? "an object" : String(key);
  throw badOption("idempotencyKey", `must be a string that is not empty, got ${got}: pass a key, or omit the option`);
}
