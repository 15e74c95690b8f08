// JavaScript that was written for a Redis client passes `{ NX: true }` or `{ EX: 60 }`. Ignoring those would overwrite
// a claim, or keep a value forever.
import { logIgnoredOption } from "../../env/index.ts";
import { type Lifetime, lifetimeOf, type WriteOptions } from "../options.ts";
import type { Access } from "./access-types.ts";

type Own = "ttlMs" | "expiresAt" | "ifPosition";
/** `mustExist` has no option of ours, so the method has to act on it. */
type Meaning = Readonly<{ ttlMs?: number; expiresAt?: number; ifPosition?: 0; mustExist?: true }>;
/** @returns undefined if the value is unusable */
type Translate = (value: unknown) => Meaning | undefined;

/** As seconds, this is after the year 5000, so the caller has passed milliseconds. */
const SECONDS_MAX = 1e11;

const flag =
  (meaning: Meaning): Translate =>
  (value) =>
    value === true ? meaning : value === false ? {} : undefined;

function time(own: "ttlMs" | "expiresAt", unitMs: number): Translate {
  return (value) => {
    // Redis clients also take digits, as from an environment variable.
    const count = typeof value === "string" && /^\d+$/.test(value) ? Number(value) : value;
    if (typeof count !== "number" || !(count > 0) || (unitMs > 1 && count >= SECONDS_MAX)) return undefined;
    const meaning = { [own]: count * unitMs };
    try {
      return lifetimeOf(meaning) && meaning;
    } catch {
      return undefined;
    }
  };
}

type Rule = readonly [own: Own, translate: Translate];

const COMMAND_OPTIONS = new Map<unknown, Rule>([
  ["NX", ["ifPosition", flag({ ifPosition: 0 })]],
  ["XX", ["ifPosition", flag({ mustExist: true })]],
  ["EX", ["ttlMs", time("ttlMs", 1_000)]],
  ["PX", ["ttlMs", time("ttlMs", 1)]],
  ["EXAT", ["expiresAt", time("expiresAt", 1_000)]],
  ["PXAT", ["expiresAt", time("expiresAt", 1)]],
]);

/** For the forms of node-redis 5, which has the name of the option in a value. */
function translateNamed(names: readonly string[], name: unknown, value: unknown): Meaning | undefined {
  return names.includes(name as string) ? COMMAND_OPTIONS.get(name)?.[1](value) : undefined;
}

/**
 * By the name that a Redis client or a cache uses. `ttl` is in seconds in some of them and in milliseconds in others,
 * so it is never usable.
 */
const RULES = new Map<unknown, Rule>([
  ...COMMAND_OPTIONS,
  ...Array.from(COMMAND_OPTIONS, ([name, rule]) => [(name as string).toLowerCase(), rule] as const),
  ["condition", ["ifPosition", (name) => translateNamed(["NX", "XX"], name, true)]],
  [
    "expiration",
    ["ttlMs", (given) => translateNamed(["EX", "PX", "EXAT", "PXAT"], Object(given).type, Object(given).value)],
  ],
  ["ttl", ["ttlMs", () => undefined]],
]);

/** The problem ends once no call has passed the option for this long. */
const PROBLEM_MS = 300_000;

/** True if `translateRedisOptions` has anything to do. It allocates nothing, because every `set` calls it. */
export function hasRedisOptions(options: unknown): boolean {
  if (typeof options === "object") for (const name in options) if (RULES.has(name)) return true;
  return false;
}

/**
 * Replaces the options of Redis's `SET` with ours. Those that are unusable or contradict an earlier one stay, so that
 * `checkMethodOptions` reports them.
 *
 * @returns the options, and whether they had `XX`
 */
export function translateRedisOptions<O extends WriteOptions & Lifetime>(
  access: Access,
  { name: method, takes }: { readonly name: string; readonly takes: readonly string[] },
  given: O,
): { readonly options: O; readonly mustExist: boolean } {
  const rest: Record<string, unknown> = { ...given };
  let found: Meaning = {};
  for (const [name, value] of Object.entries(given)) {
    const [own, translate] = RULES.get(name) ?? [];
    if (own === undefined || !takes.includes(own)) continue;
    const meaning = value === undefined || value === null ? {} : translate?.(value);
    if (decides(given, own)) {
      if (value !== undefined) logIgnoredOption(access.logger, method, name);
    } else if (meaning === undefined || (decides(found, own) && decides(meaning, own))) continue;
    else found = { ...found, ...meaning };
    delete rest[name];
  }
  const { mustExist = false, ...options } = found;
  return { options: { ...rest, ...options } as O, mustExist };
}

/** Whether the options already have a condition, or a lifetime, whichever `own` is. */
function decides(options: WriteOptions & Lifetime & Pick<Meaning, "mustExist">, own: Own): boolean {
  if (own === "ifPosition") return (options.ifPosition ?? options.mustExist) !== undefined;
  return (options.ttlMs ?? options.leaseMs ?? options.expiresAt) !== undefined;
}

/**
 * Raises a problem if the caller meant one of the method's options, because the write then lacks its condition or its
 * expiry.
 */
export function reportIfRedisOption(access: Access, method: string, takes: readonly string[], name: string): void {
  const [own] = RULES.get(name) ?? [];
  if (own === undefined || !takes.includes(own)) return;
  const text = `\`${method}\` ignores the option \`${name}\`: use \`${own}\``;
  // `checkMethodOptions` logs the same text.
  access.problems?.begin("option-ignored", `${method} ${name}`, text, { lastsMs: PROBLEM_MS, isLogged: true });
}
