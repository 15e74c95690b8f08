// Validation of options, keys and parsed JSON, shared by tokens and certificates.
import type { KeyObject } from "node:crypto";
import { asList } from "../discovery/index.ts";
import { badOption, kindOf } from "../env/index.ts";

/** The allowed clock skew between an issuer and a node, unless a rule overrides it. */
export const CLOCK_TOLERANCE_MS = 30_000;
/** A hundred years. Adding such a duration to the current time still yields a valid date. */
const DURATION_MS_MAX = 100 * 365 * 86_400_000;

export type JsonObject = Readonly<Record<string, unknown>>;

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Follows a path of own fields. Returns undefined where the path ends early. */
export function fieldAt(value: unknown, ...path: readonly string[]): unknown {
  return path.reduce((at, name) => (isJsonObject(at) && Object.hasOwn(at, name) ? at[name] : undefined), value);
}

/** Returns undefined if the text is not a JSON object. The parser's error is dropped because it quotes the text. */
export function parseJsonObject(text: string): JsonObject | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isJsonObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/**
 * The minimum is from RFC 7518, section 3.3. The maximums keep an unauthenticated peer's key from making checks slow.
 */
export function isSoundRsaKey({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): boolean {
  const { modulusLength: bits = 0, publicExponent: exponent = 0n } = asymmetricKeyDetails ?? {};
  return asymmetricKeyType === "rsa" && bits >= 2_048 && bits <= 8_192 && exponent >= 3n && exponent <= 0xffff_ffffn;
}

/** @throws `bad-option` */
export function checkText(option: string, value: unknown): string {
  if (typeof value === "string" && value !== "") return value;
  throw badOption(option, `must be a non-empty string, got ${kindOf(value)}`);
}

/** @throws `bad-option` */
export function checkOptionalText(option: string, value: unknown): string | undefined {
  return value === undefined ? undefined : checkText(option, value);
}

/**
 * Rejects an empty list, because it could mean either "all" or "none".
 *
 * @throws `bad-option`
 */
export function checkOptionalTexts(option: string, value: unknown): readonly string[] | undefined {
  if (value === undefined) return undefined;
  const texts = asList(value).map((text) => checkText(option, text));
  if (texts.length === 0) throw badOption(option, "must not be an empty list; omit it, or pass at least one value");
  return texts;
}

/** @throws `bad-option` */
export function checkDuration(option: string, value: unknown, minMs: number): number {
  if (typeof value === "number" && value >= minMs && value <= DURATION_MS_MAX) return value;
  throw badOption(
    option,
    `must be a number of milliseconds from ${minMs} to ${DURATION_MS_MAX} (100 years), got ${kindOf(value)}`,
  );
}
