// Checks of options, keys and parsed JSON that tokens and certificates share.
import type { KeyObject } from "node:crypto";
import { asList } from "../discovery/index.ts";
import { badOption, kindOf } from "../env/index.ts";

/** Clocks of an issuer and of a node may differ by this much, unless a rule says otherwise. */
export const CLOCK_TOLERANCE_MS = 30_000;
/** A hundred years. Sums of such durations and of today's time are valid dates. */
const DURATION_MS_MAX = 100 * 365 * 86_400_000;

export type JsonObject = Readonly<Record<string, unknown>>;

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Follows a path of own fields. Returns undefined where the path ends early. */
export function fieldAt(value: unknown, ...path: readonly string[]): unknown {
  return path.reduce((at, name) => (isJsonObject(at) && Object.hasOwn(at, name) ? at[name] : undefined), value);
}

/** Returns undefined for a text that is no JSON object. The error of the parser is dropped, since it quotes the text. */
export function parseJsonObject(text: string): JsonObject | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isJsonObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the blocks of a PEM text whose labels fit, each with its first and last line. */
export function pemBlocks(text: string, label: RegExp): readonly string[] {
  const blocks = [...text.matchAll(/-----BEGIN ([A-Z0-9 ]{1,40})-----[^-]*-----END \1-----/g)];
  return blocks.filter((block) => label.test(`${block[1]}`)).map(([block]) => block);
}

export function isPem(text: string): boolean {
  return text.includes("-----BEGIN ");
}

/** The minimum is that of RFC 7518, section 3.3. Above the maxima, a stranger's key would make each check slow. */
export function isSoundRsaKey({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): boolean {
  const { modulusLength: bits = 0, publicExponent: exponent = 0n } = asymmetricKeyDetails ?? {};
  return asymmetricKeyType === "rsa" && bits >= 2_048 && bits <= 8_192 && exponent >= 3n && exponent <= 0xffff_ffffn;
}

/** @throws `bad-option` */
export function checkText(option: string, value: unknown): string {
  if (typeof value === "string" && value !== "") return value;
  throw badOption(option, `must be a text, and is ${kindOf(value)}`);
}

/** @throws `bad-option` */
export function checkOptionalText(option: string, value: unknown): string | undefined {
  return value === undefined ? undefined : checkText(option, value);
}

/** An empty list is refused, since a reader cannot tell whether it means "all" or "none". @throws `bad-option` */
export function checkOptionalTexts(option: string, value: unknown): readonly string[] | undefined {
  if (value === undefined) return undefined;
  const texts = asList(value).map((text) => checkText(option, text));
  if (texts.length === 0) throw badOption(option, "must not be an empty list; leave it out, or name at least one");
  return texts;
}

/** @throws `bad-option` */
export function checkDuration(option: string, value: unknown, minMs: number): number {
  if (typeof value === "number" && value >= minMs && value <= DURATION_MS_MAX) return value;
  throw badOption(option, `must be a number of milliseconds from ${minMs} to a hundred years, and is ${kindOf(value)}`);
}
