import { badOption } from "../env/index.ts";

/** What an option must be: a range of numbers, a function, or `true` if it is checked elsewhere. */
type Rule = readonly [min: number, max: number] | "function" | true;

/** A rule for every option, so that the compiler names an option that the client would reject. */
type Rules<Options> = Readonly<Record<keyof Options, Rule> & Record<string, Rule>>;

export const TIMEOUT_MS: Rule = [1, 60_000];
export const WAIT_MS: Rule = [1, Infinity];
export const LEASE_MS: Rule = [5_000, 300_000];
export const DELAY_MS: Rule = [0, Infinity];

/** @throws `bad-option` */
export function check(name: string, value: unknown, rule: Rule): void {
  if (rule === true) return;
  const isNumber = typeof value === "number";
  const got = isNumber ? value : typeof value;
  if (rule === "function") {
    if (typeof value !== "function") throw badOption(name, `must be a function, got ${got}`);
    return;
  }
  const [min, max] = rule;
  const isInRange = isNumber && value >= min && value <= max;
  if (!isInRange) throw badOption(name, `must be a number from ${min} to ${max}, got ${got}`);
}

/**
 * Checks options that the gateway never sees.
 *
 * @throws `bad-option`
 */
export function checkOptions<T extends object>(options: T, rules: Rules<T>): T {
  if (!isObject(options) || isSignal(options)) {
    const got = isSignal(options) ? "an AbortSignal" : options === null ? "null" : typeof options;
    throw badOption("options", `must be an object with any of \`{ ${Object.keys(rules).join(", ")} }\`, got ${got}`);
  }
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(rules, name)) throw badOption(name, `is unknown: use ${Object.keys(rules).join(", ")}`);
    if (value === undefined) continue;
    if (name === "signal" && !isSignal(value)) throw badOption(name, "must be an AbortSignal");
    check(name, value, rules[name] as Rule);
  }
  return options;
}

/**
 * Returns the result of the callback `name`.
 *
 * @throws `bad-option` if it is a promise
 */
export function synchronous<T>(name: string, result: T): T {
  if (typeof (result as Promise<T>)?.then !== "function") return result;
  (result as Promise<T>).then(undefined, () => {});
  throw badOption(name, "must be a synchronous function");
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

export function isSignal(value: unknown): value is AbortSignal {
  return typeof (value as AbortSignal)?.addEventListener === "function";
}
