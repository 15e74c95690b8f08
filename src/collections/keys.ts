import { badOption, kindOf, LIMITS } from "../env/index.ts";
import { type ByteReader, type ByteWriter, DecodeError, parseWithSchema, type Schema } from "../wire/index.ts";

/** A key of a collection. Keys compare as in a `Map`, so `1`, `"1"` and `1n` are three different keys. */
export type Key = string | number | bigint;

const TAG = { text: 0, integer: 1, float: 2, bigint: 3 } as const;

/**
 * Validates a key and returns its stored form. `-0` becomes `0`, as in a `Map`.
 *
 * @throws `bad-option`
 */
export function checkKey(key: unknown): Key {
  if (typeof key === "string") return checkText(key);
  if (typeof key === "number") {
    if (!Number.isFinite(key)) throw badOption("key", `must not be ${key}`);
    return key === 0 ? 0 : key;
  }
  if (typeof key !== "bigint") throw badOption("key", `must be a string, a number or a bigint, got ${kindOf(key)}`);
  // Printing millions of digits would block the event loop.
  if (BigInt.asIntN(64 * LIMITS.collectionKeyBytesMax, key) !== key) throw tooLong("far more");
  if (`${key}`.length > LIMITS.collectionKeyBytesMax) throw tooLong(`${key}`.length);
  return key;
}

/**
 * As `checkKey`, for a collection whose keys have a schema.
 *
 * @throws `schema-rejected`
 */
export function parseKey<K>(collection: string, schema: Schema<K> | undefined, key: K): Key {
  return checkKey(schema === undefined ? key : parseWithSchema(schema, key, `a key of \`${collection}\``));
}

function checkText(key: string): string {
  const { length } = key;
  const max = LIMITS.collectionKeyBytesMax;
  // UTF-8 needs at most three bytes per UTF-16 code unit.
  if (length * 3 > max && Buffer.byteLength(key) > max) throw tooLong(Buffer.byteLength(key));
  if (!key.isWellFormed()) throw badOption("key", "must be well-formed Unicode, got a string with a lone surrogate");
  return key;
}

function tooLong(bytes: number | string): Error {
  return badOption("key", `must be at most ${LIMITS.collectionKeyBytesMax} bytes, got ${bytes}`);
}

export function writeKey(writer: ByteWriter, key: Key): void {
  if (typeof key === "string") writer.u8(TAG.text).text(key);
  else if (typeof key === "bigint") writer.u8(TAG.bigint).text(`${key}`);
  else if (Number.isSafeInteger(key) && key >= 0) writer.u8(TAG.integer).varint(key);
  else writer.u8(TAG.float).float64(key);
}

/** @throws DecodeError */
export function readKey(reader: ByteReader): Key {
  const tag = reader.u8();
  if (tag === TAG.text) {
    const length = reader.varint(LIMITS.collectionKeyBytesMax);
    return reader.ascii(length) ?? reader.utf8(length);
  }
  if (tag === TAG.integer) return reader.varint();
  if (tag === TAG.float) {
    const key = reader.float64();
    if (!Number.isFinite(key) || Object.is(key, -0)) throw new DecodeError("a numeric key must be finite and not -0");
    return key;
  }
  if (tag !== TAG.bigint) throw new DecodeError("unknown key type");
  const digits = reader.text(LIMITS.collectionKeyBytesMax);
  if (!/^-?\d+$/.test(digits)) throw new DecodeError("a bigint key contains non-digit characters");
  return BigInt(digits);
}

/** The memory of a key in characters, for `maxBytes`. */
export function keySize(key: Key): number {
  return typeof key === "string" ? key.length : 8;
}

/** A number or a bigint has no prefix. */
export function hasPrefix(key: Key, prefix: string): boolean {
  return typeof key === "string" && key.startsWith(prefix);
}
