import { types } from "node:util";
import { badOption, LIMITS } from "../../env/index.ts";
import { hash } from "../../identity/index.ts";
import { cutText } from "../../wire/index.ts";

/** Hex digits of the hash that ends an abbreviated text. */
const HASH_DIGITS = 16;
const DEPTH_MAX = 16;

/**
 * The text that members compare and that messages show. It looks like JSON with sorted keys, but Sets and Maps keep
 * their order. A long one is abbreviated to its start and a hash. Logs store this text, so the result for a given value
 * must never change.
 *
 * @throws `bad-option`
 */
export function signatureOf(signature: unknown): string | undefined {
  if (signature === undefined) return undefined;
  return abbreviate(canonical(signature, "signature", 0), LIMITS.signatureTextBytesMax);
}

/** Replaces the end of a long text with a hash of the whole. */
export function abbreviate(text: string, bytesMax: number): string {
  if (Buffer.byteLength(text) <= bytesMax) return text;
  const end = `...#${hash(text).slice(0, HASH_DIGITS)}`;
  return cutText(text, bytesMax - end.length) + end;
}

function canonical(value: unknown, path: string, depth: number): string {
  if (depth > DEPTH_MAX) throw badOption("signature", `must not be circular or more than ${DEPTH_MAX} levels deep`);
  const text = textOf(value, path, (inner, step) => canonical(inner, path + step, depth + 1));
  const bytes = Buffer.byteLength(text);
  if (bytes <= LIMITS.signatureBytesMax) return text;
  const fix = "pass a hash of the settings instead";
  throw badOption("signature", `must be at most ${LIMITS.signatureBytesMax} bytes, got ${bytes} or more: ${fix}`);
}

function textOf(value: unknown, path: string, inner: (value: unknown, step: string) => string): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "bigint") return `${value}n`;
  if (value === null || value === undefined || typeof value === "number" || typeof value === "boolean")
    return String(value);
  if (Array.isArray(value)) return `[${Array.from(value, (item, i) => inner(item, `[${i}]`))}]`;
  if (types.isDate(value)) return `Date(${value.getTime()})`;
  if (types.isUint8Array(value)) return `Bytes(${Buffer.from(value).toString("hex")})`;
  if (types.isSet(value)) return `Set{${Array.from(value, (item) => inner(item, "[item]"))}}`;
  if (types.isMap(value))
    return `Map{${Array.from(value, ([key, item]) => `${inner(key, "[key]")}:${inner(item, "[value]")}`)}}`;
  if (!isPlainObject(value)) {
    const kind = typeof value === "object" ? "an instance of a class" : `a ${typeof value}`;
    throw badOption("signature", `must be text or plain data, but \`${path}\` is ${kind}`);
  }
  const fields = Object.entries(value).filter(([, item]) => item !== undefined);
  return `{${fields.map(([key, item]) => `${JSON.stringify(key)}:${inner(item, `.${key}`)}`).sort()}}`;
}

/** Also true for an object from another realm, such as a test runner's sandbox. */
function isPlainObject(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
