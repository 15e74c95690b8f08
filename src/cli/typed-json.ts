/**
 * Values as people type and read them. Plain JSON cannot express every value that a service stores, so `--typed` writes the others as objects with one
 * tag, such as `{"$bigint": "5"}`. What a command prints with `--typed`, another reads back as the same value.
 */
import { wrongUsage } from "./cli-failure.ts";

export const TYPED_OPTION = { type: "boolean", help: 'JSON with type tags, such as {"$bigint": "5"}' } as const;

const VIEWS = {
  ...{ Int8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array },
  ...{ Float32Array, Float64Array, BigInt64Array, BigUint64Array, DataView },
} as Readonly<Record<string, new (buffer: ArrayBuffer) => ArrayBufferView>>;

/** Replaces everything that plain JSON would change with a tagged object. */
export function tagged(value: unknown): unknown {
  if (value === undefined) return { $undefined: true };
  if (typeof value === "bigint") return { $bigint: String(value) };
  if (typeof value === "number") {
    const isPlain = Number.isFinite(value) && exactNumber(String(value)) !== undefined;
    return isPlain ? value : { $number: String(value) };
  }
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return Array.from(value, tagged);
  if (value instanceof Date) return { $date: value.toJSON() };
  if (value instanceof Map) return { $map: tagged([...value]) };
  if (value instanceof Set) return { $set: tagged([...value]) };
  if (value instanceof ArrayBuffer) return { $ArrayBuffer: Buffer.from(value).toString("base64") };
  if (ArrayBuffer.isView(value)) {
    const tag = value instanceof Uint8Array ? "$bytes" : `$${value.constructor.name}`;
    return { [tag]: Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64") };
  }
  const fields = mapFields(value, tagged);
  return tagOf(value) === undefined ? fields : { $object: fields };
}

/** Whether a value contains a bigint, bytes, a date, a map or a set. Plain JSON shows them as strings and arrays. */
export function needsTags(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return typeof value === "bigint";
  const isPlain = Array.isArray(value) || [Object.prototype, null].includes(Object.getPrototypeOf(value));
  return !isPlain || Object.values(value).some(needsTags);
}

/** Reads a value that a user typed. @throws `CliFailure`, without the value, which may be a secret */
export function parseValue(what: string, text: string, isTyped: boolean): unknown {
  const json = text.replace(/^\ufeff/, "");
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (error) {
    throw wrongUsage(`${what} is not valid JSON: ${adviceOnJson(json, error)}`);
  }
  // Without its escapes, a string ends at the next quote.
  for (const [token] of text.replace(/\\./g, "").matchAll(/"[^"]*"|-?\d[\d.eE+-]*/g)) {
    if (token.startsWith('"') || exactNumber(token) !== undefined) continue;
    const fix = 'write it as a string, or pass `--typed` and write {"$bigint": "DIGITS"} or {"$number": "DIGITS"}';
    throw wrongUsage(`${what} contains a number that is too large or too precise for a JavaScript number: ${fix}`);
  }
  return isTyped ? untagged(what, value) : value;
}

/** Takes only the position from the parser's message, which may quote the text. */
function adviceOnJson(text: string, error: unknown): string {
  if (text.trim() === "") return `it is empty; write an empty string as '""'`;
  if (text.includes("\0")) return "it contains NUL bytes, so it may be UTF-16; convert it to UTF-8";
  if (/^\s*'.*'\s*$/s.test(text)) return `remove the single quotes around it; in cmd.exe, write "{\\"key\\": 1}"`;
  if (text.startsWith("@")) return "`@FILE` is not supported; pass the content of the file";
  const [, where, position] = /(in|after) JSON at position (\d+)(?: \(line.*\))?$/.exec(String(error)) ?? [];
  const at = `character ${Number(position) + 1}`;
  if (where === "after")
    return `more text follows the first value, at ${at}; pass one value, and put a string in double quotes`;
  const advice = `write a string as '"text"', and an object as '{"key": 1}'`;
  return where === undefined ? advice : `${advice} (the error is at ${at})`;
}

/** The number that a decimal text stands for. Undefined for other texts, if digits would be lost, and for an integer that may be a 64-bit id. */
export function exactNumber(text: string): number | undefined {
  const [, whole, fraction = "", exponent] = /^[+-]?(\d+)(?:\.(\d+))?(e[+-]?\d+)?$/i.exec(text) ?? [];
  const number = Number(text);
  if (whole === undefined || !Number.isFinite(number)) return undefined;
  if (fraction === "" && exponent === undefined) return Number.isSafeInteger(number) ? number : undefined;
  const significant = (digits: string): string => digits.replace(/e.*|\D/g, "").replace(/^0+|0+$/g, "");
  const digits = significant(whole + fraction);
  if (digits === significant(String(number))) return number;
  // Other languages print 0.1 as 0.10000000000000001.
  const isSame = digits.length <= 100 && digits === significant(number.toPrecision(digits.length));
  return isSame ? number : undefined;
}

/** Undefined unless the text is base64. */
export function bytesOf(text: unknown): Uint8Array<ArrayBuffer> | undefined {
  if (typeof text !== "string") return undefined;
  const bytes = Buffer.from(text, "base64");
  return bytes.toString("base64") === text ? new Uint8Array(bytes) : undefined;
}

function untagged(what: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  const read = (inner: unknown): unknown => untagged(what, inner);
  if (Array.isArray(value)) return value.map(read);
  const tag = tagOf(value);
  if (tag === undefined) return mapFields(value, read);
  if (tag === "$undefined") return undefined;
  const result = fromTag(tag, Reflect.get(value, tag), read);
  if (result !== undefined) return result;
  const tags = "$bigint, $number, $bytes, $date, $map, $set, $undefined and $object";
  throw wrongUsage(`${what} has an unknown type tag, or a tag with invalid content: the tags are ${tags}`);
}

/** Undefined if the tag or its content is invalid. */
function fromTag(tag: string, content: unknown, read: (inner: unknown) => unknown): unknown {
  if (Array.isArray(content)) {
    if (tag === "$set") return new Set(content.map(read));
    const isMap = tag === "$map" && content.every((pair) => Array.isArray(pair) && pair.length === 2);
    return isMap ? new Map(content.map(read) as [unknown, unknown][]) : undefined;
  }
  if (content === null) return tag === "$date" ? new Date(Number.NaN) : undefined;
  if (typeof content === "object") return tag === "$object" ? mapFields(content, read) : undefined;
  if (typeof content !== "string") return undefined;
  if (tag === "$bigint") return /^-?\d+$/.test(content) ? BigInt(content) : undefined;
  if (tag === "$number") return /^(NaN|-?Infinity|-?\d+(\.\d+)?(e[+-]?\d+)?)$/i.test(content) ? +content : undefined;
  if (tag === "$date") {
    // A time without a zone would depend on this host.
    const [, day] = /^(.+T).*(?:Z|[+-]\d\d:\d\d)$/.exec(content) ?? [];
    // `Date` turns 31 February into 3 March.
    const isDate = new Date(`${day}00:00Z`).toJSON()?.startsWith(`${day}`) && !Number.isNaN(Date.parse(content));
    return isDate ? new Date(content) : undefined;
  }
  const bytes = bytesOf(content);
  if (bytes === undefined || tag === "$bytes") return bytes;
  if (tag === "$ArrayBuffer") return bytes.buffer;
  const View = Object.hasOwn(VIEWS, tag.slice(1)) ? VIEWS[tag.slice(1)] : undefined;
  const isWhole = View !== undefined && bytes.length % (Reflect.get(View, "BYTES_PER_ELEMENT") ?? 1) === 0;
  return isWhole ? new View(bytes.buffer) : undefined;
}

function tagOf(value: object): string | undefined {
  const [first, second] = Object.keys(value);
  return second === undefined && first?.startsWith("$") ? first : undefined;
}

function mapFields(value: object, change: (inner: unknown) => unknown): object {
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, change(inner)]));
}
