import { DecodeError } from "../../wire/index.ts";

/** A decoded value. Dictionaries are maps, so `__proto__` is an ordinary key. Integers beyond 2^53 are rounded. */
export type Bencoded = number | Uint8Array | readonly Bencoded[] | ReadonlyMap<string, Bencoded>;

/** What mosaik sends. Fields that are undefined are left out. */
export type Encodable = number | string | Uint8Array | { readonly [key: string]: Encodable | undefined };

/** DHT messages have three levels. */
const DEPTH_MAX = 8;
/** A sign and the digits of a 64-bit integer. */
const NUMBER_CHARS_MAX = 20;
const INTEGER = /^(0|-?[1-9]\d*)$/;
const LENGTH = /^(0|[1-9]\d*)$/;

/** Encodes a value as in BEP 3. Strings and keys must be ASCII. */
export function bencode(value: Encodable): Uint8Array {
  return Buffer.from(encodeText(value), "latin1");
}

function encodeText(value: Encodable): string {
  if (typeof value === "number") return `i${value}e`;
  if (typeof value === "string") return `${value.length}:${value}`;
  if (value instanceof Uint8Array) return encodeText(Buffer.from(value).toString("latin1"));
  let text = "d";
  for (const key of Object.keys(value).sort()) {
    const field = value[key];
    if (field !== undefined) text += encodeText(key) + encodeText(field);
  }
  return `${text}e`;
}

/**
 * Decodes exactly one value, in linear time. The `bencode` package is no option for untrusted input: version 4.0.1
 * accepts negative lengths, so the five bytes `l-3:e` make it allocate until the process dies.
 *
 * @throws DecodeError
 */
export function bdecode(bytes: Uint8Array): Bencoded {
  const text = Buffer.from(bytes).toString("latin1");
  let at = 0;
  const skip = (char: string): boolean => {
    if (text[at] !== char) return false;
    at++;
    return true;
  };
  const number = (form: RegExp, end: string): number => {
    const length = text.slice(at, at + NUMBER_CHARS_MAX + 1).indexOf(end);
    const digits = text.slice(at, at + Math.max(0, length));
    if (!form.test(digits)) throw new DecodeError(`bencode has an invalid number at byte ${at}`);
    at += length + 1;
    return Number(digits);
  };
  /** Skips a string, and returns its start. */
  const string = (): number => {
    const length = number(LENGTH, ":");
    if (length > text.length - at) throw new DecodeError(`bencode ends within a string of ${length} bytes`);
    at += length;
    return at - length;
  };
  const value = (depth: number): Bencoded => {
    if (depth > DEPTH_MAX) throw new DecodeError(`bencode has more than ${DEPTH_MAX} levels`);
    if (skip("i")) return number(INTEGER, "e");
    if (skip("l")) {
      const list: Bencoded[] = [];
      while (!skip("e")) list.push(value(depth + 1));
      return list;
    }
    if (!skip("d")) return bytes.subarray(string(), at);
    const fields = new Map<string, Bencoded>();
    while (!skip("e")) {
      const key = text.slice(string(), at);
      if (fields.has(key)) throw new DecodeError(`bencode repeats a key at byte ${at}`);
      fields.set(key, value(depth + 1));
    }
    return fields;
  };
  const decoded = value(1);
  if (at < text.length) throw new DecodeError(`bencode has ${text.length - at} trailing bytes`);
  return decoded;
}
