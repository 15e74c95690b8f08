import { mosaikError, wrongCall } from "../env/index.ts";
import { base64Of, bytesOf } from "./base64.ts";

/** The 512 levels of `LIMITS.valueDepthMax`, and room for the call or event around a value. */
export const WRITTEN_DEPTH_MAX = 520;
/** Also has room for the request around a call. */
const READ_DEPTH_MAX = 530;
/** Converting decimal digits takes more than linear time, so longer bigints are hexadecimal. */
const DECIMAL_BITS_MAX = 32_768;
const BIGINT = /^(-?)(\d{1,10000}|0x[\da-f]+)$/;
const VIEW = /^((Int|Uint)(8|16|32)|Uint8Clamped|Float(32|64)|Big(Int|Uint)64)Array$|^DataView$/;

type Fields = Record<string, unknown>;
/** Sees the keys of a map or set before it is built, and throws to reject them. */
type CheckKeys = (keys: readonly unknown[]) => void;

/**
 * Returns a copy in which everything that plain JSON would change is a tagged object.
 *
 * @throws `not-encodable` for a function, a symbol, a class instance or a cycle
 */
export function tagged(value: unknown): unknown {
  return write(value, 0);
}

/**
 * Reverses `tagged`. For untrusted input, pass `checkKeys` to guard against hash flooding.
 *
 * @throws `bad-option`, without the value, which may be a secret
 */
export function untagged(value: unknown, checkKeys?: CheckKeys): unknown {
  return read(value, 0, checkKeys);
}

function write(value: unknown, depth: number): unknown {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (typeof value === "number") {
    if (Object.is(value, -0)) return { $number: "-0" };
    // From 1e21, a number is printed with an exponent, so it cannot be mistaken for a 64-bit id.
    const size = Math.abs(value);
    return size < 2 ** 53 || (size >= 1e21 && size < Infinity) ? value : { $number: `${value}` };
  }
  if (value === undefined) return { $undefined: true };
  if (typeof value === "bigint") {
    const isShort = BigInt.asIntN(DECIMAL_BITS_MAX, value) === value;
    return { $bigint: isShort ? `${value}` : value.toString(16).replace(/^-?/, "$&0x") };
  }
  if (typeof value !== "object") throw notEncodable(`a ${typeof value}`);
  if (depth > WRITTEN_DEPTH_MAX) throw notEncodable("a cycle, or is nested too deeply");
  return writeObject(value, (inner) => write(inner, depth + 1));
}

/** Goes by the names of classes, because objects from another realm (`node:vm`, Jest) have different prototypes. */
function writeObject(value: object, inner: (value: unknown) => unknown): unknown {
  if (isPlainObject(value)) {
    const fields = mapFields(value, inner);
    return tagOf(fields) ? { $object: fields } : fields;
  }
  const prototype = Object.getPrototypeOf(value);
  // `Array.prototype` is an array itself.
  if (Array.isArray(value) && Array.isArray(prototype)) return [...value].map(inner);
  const type = Object.prototype.toString.call(value).slice(8, -1);
  const name = prototype.constructor?.name;
  // Test suites replace `Date` by a subclass, and `Buffer` is a subclass too.
  const isBuiltIn = type === name || prototype === Date.prototype || type === "Uint8Array";
  const result = isBuiltIn && taggedBuiltIn(type, value, inner);
  if (result) return result;
  throw notEncodable(`an instance of ${name}: ${type === "Promise" ? "await it first" : "use a plain copy"}`);
}

export function isPlainObject(value: object): boolean {
  const prototype = Object.getPrototypeOf(value);
  // Fastify's parameters, queries and cookies have an empty prototype.
  const inheritsNothing = !prototype || (!Object.getPrototypeOf(prototype) && !Reflect.ownKeys(prototype).length);
  return inheritsNothing || Object.hasOwn(prototype, "isPrototypeOf");
}

/**
 * Tags an object of the built-in class `type`, if that class has a tag. `inner` converts the contents of a map or set.
 */
export function taggedBuiltIn(type: string, value: object, inner: (value: unknown) => unknown): object | undefined {
  if (type === "Date") return { $date: (value as Date).toJSON() };
  if (type === "Map") return { $map: [...(value as Map<unknown, unknown>)].map((pair) => pair.map(inner)) };
  if (type === "Set") return { $set: [...(value as Set<unknown>)].map(inner) };
  if (type === "ArrayBuffer") return { $ArrayBuffer: base64Of(new Uint8Array(value as ArrayBuffer)) };
  if (!VIEW.test(type)) return undefined;
  const view = value as DataView;
  return {
    [type === "Uint8Array" ? "$bytes" : `$${type}`]: base64Of(
      new Uint8Array(view.buffer, view.byteOffset, view.byteLength),
    ),
  };
}

export function notEncodable(what: string): Error {
  return mosaikError("not-encodable", `a value contains ${what}`, { outcome: "not-applied" });
}

function read(value: unknown, depth: number, checkKeys: CheckKeys | undefined): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (depth > READ_DEPTH_MAX) throw wrongCall("value", "a value is nested too deeply");
  const inner = (item: unknown): unknown => read(item, depth + 1, checkKeys);
  if (Array.isArray(value)) return value.map(inner);
  const tag = tagOf(value);
  if (!tag) return mapFields(value, inner);
  if (tag === "$undefined") return undefined;
  const content = (value as Fields)[tag];
  if (typeof content === "string") {
    const result = fromText(tag, content);
    if (result !== undefined) return result;
  } else if (Array.isArray(content)) {
    if (tag === "$set") {
      const keys = content.map(inner);
      checkKeys?.(keys);
      return new Set(keys);
    }
    if (tag === "$map" && content.every((pair) => Array.isArray(pair) && pair.length === 2)) {
      const pairs = content.map((pair) => pair.map(inner));
      checkKeys?.(pairs.map((pair) => pair[0]));
      return new Map(pairs);
    }
  } else if (content === null) {
    if (tag === "$date") return new Date(NaN);
  } else if (tag === "$object" && typeof content === "object") return mapFields(content, inner);
  throw wrongCall("value", "a value has an unknown type tag, or a tag with invalid content");
}

/** Undefined if the tag or its content is invalid. */
function fromText(tag: string, text: string): unknown {
  if (tag === "$bigint") {
    const [, sign, digits] = BIGINT.exec(text) ?? [];
    return digits && (sign ? -BigInt(digits) : BigInt(digits));
  }
  if (tag === "$number") return /^(NaN|-?Infinity|-?\d+(\.\d+)?([eE][+-]?\d+)?)$/.test(text) ? +text : undefined;
  if (tag === "$date") {
    // A time without a zone would depend on this host.
    const [, day] = /^([\d+-]+T)[\d:.]+(Z|[+-]\d\d:\d\d)$/.exec(text) ?? [];
    const date = new Date(text);
    // `Date` turns 31 February into 3 March.
    return day && date.toJSON() && new Date(`${day}00:00Z`).toJSON()?.startsWith(day) ? date : undefined;
  }
  const bytes = bytesOf(text);
  if (!bytes || tag === "$bytes") return bytes;
  if (tag === "$ArrayBuffer") return bytes.buffer;
  const View = VIEW.test(tag.slice(1)) && (globalThis[tag.slice(1) as "Int8Array"] as Int8ArrayConstructor);
  return View && bytes.length % (View.BYTES_PER_ELEMENT ?? 1) === 0 ? new View(bytes.buffer) : undefined;
}

function tagOf(value: object): string | undefined {
  const names = Object.keys(value);
  return names.length === 1 && names[0]?.[0] === "$" ? names[0] : undefined;
}

function mapFields(value: object, change: (inner: unknown) => unknown): object {
  // The spread makes `__proto__` an own field of the copy, so assigning to it leaves the prototype alone.
  const fields: Fields = { ...value };
  for (const name of Object.keys(fields)) fields[name] = change(fields[name]);
  return fields;
}
