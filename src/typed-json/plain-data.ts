import { MosaikError, mosaikError } from "../env/index.ts";
import { isPlainObject, notEncodable, WRITTEN_DEPTH_MAX } from "./tags.ts";

/**
 * Encodes a value that may contain class instances. Each becomes the result of its `toJSON()`, or else its own fields.
 * Plain data is not copied, and gets the same bytes as from `encode`.
 *
 * @throws `not-encodable`
 */
export function encodeAsPlainData<T>(value: unknown, encode: (value: unknown) => T): T {
  try {
    return encode(value);
  } catch (error) {
    if (!MosaikError.is(error, "not-encodable")) throw error;
  }
  try {
    return encode(toPlainData(value, new Set()));
  } catch (cause) {
    if (MosaikError.is(cause)) throw cause;
    const message = "a `toJSON()` or a getter of a value threw: see `cause`";
    throw mosaikError("not-encodable", message, { outcome: "not-applied", cause });
  }
}

function toPlainData(value: unknown, ancestors: Set<object>): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (ancestors.has(value) || ancestors.size > WRITTEN_DEPTH_MAX)
    throw notEncodable("a cycle, or is nested too deeply");
  ancestors.add(value);
  const plain = convertObject(value, (item) => toPlainData(item, ancestors));
  ancestors.delete(value);
  return plain;
}

/** An object whose data would be lost is returned as it is, so that the encoder's error names it. */
function convertObject(value: object, convert: (item: unknown) => unknown): unknown {
  // Unlike `instanceof`, this also works for objects from another realm (`node:vm`, Jest).
  const type = Object.prototype.toString.call(value).slice(8, -1);
  if (type === "ArrayBuffer" || ArrayBuffer.isView(value)) return value;
  if (type === "Date") return new Date(value as Date);
  if (type === "Map") return new Map(convert([...(value as Map<unknown, unknown>)]) as [unknown, unknown][]);
  if (type === "Set") return new Set(Array.from(value as Set<unknown>, convert));
  if (Array.isArray(value)) return Array.from(value, convert);
  const { toJSON, then } = value as { toJSON?: unknown; then?: unknown };
  // A promise or an ORM's query lacks an `await`.
  if (typeof then === "function") return value;
  const json: unknown = typeof toJSON === "function" ? toJSON.call(value) : value;
  if (json !== value) return convert(json);
  let fields = Object.entries(value);
  if (!isPlainObject(value)) {
    // An arrow function in a field is a method.
    fields = fields.filter(([, item]) => typeof item !== "function");
    if (type === "Error" || (fields.length === 0 && !isEmptyInstance(value))) return value;
  }
  return Object.fromEntries(fields.map(([name, item]) => [name, convert(item)]));
}

/**
 * True for a DTO whose optional fields are all unset. Any method, getter or private field suggests hidden data instead.
 */
function isEmptyInstance(value: object): boolean {
  for (let level = value; !isPlainObject(level); ) {
    level = Object.getPrototypeOf(level);
    if (Reflect.ownKeys(level).some((key) => key !== "constructor") || `${level.constructor}`.includes("#"))
      return false;
  }
  return Reflect.ownKeys(value).length === 0;
}
