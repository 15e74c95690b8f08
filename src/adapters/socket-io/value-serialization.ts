import { Buffer } from "node:buffer";
import { types } from "node:util";
import { LIMITS, mosaikError } from "../../env/index.ts";
import { decodeMessagePack, encodeMessagePack } from "../../wire/index.ts";
import type { Warn } from "./throttled-warn.ts";

/** Leaves a few levels for the envelope. */
const DEPTH_MAX = LIMITS.valueDepthMax - 16;

/**
 * Copies a value as JSON would, but keeps binary data. A client can send `__proto__` keys and nest its data arbitrarily
 * deep, so those are left out with a warning instead of an error.
 *
 * @param keepsDates - for packets, where the server's parser decides what a `Date` becomes
 * @throws `not-encodable` for a circular reference
 */
export function plainOf(root: unknown, warn: Warn, keepsDates = false): unknown {
  const ancestors = new Set<unknown>();
  const copy = (value: unknown, key: string | number): unknown => {
    if (isBinary(value) || (keepsDates && isOrdinaryDate(value))) return value;
    const data = jsonOf(value, key);
    if (typeof data === "function" || typeof data === "symbol") return undefined;
    if (typeof data !== "object" || data === null || isBinary(data)) return data;
    if (types.isBoxedPrimitive(data)) return copy(data.valueOf(), key);
    if (ancestors.size >= DEPTH_MAX) return warn(`left out data that is nested more than ${DEPTH_MAX} levels deep`);
    ancestors.add(data);
    const copied = Array.isArray(data) ? checked(data).map(copy) : copyFields(data);
    ancestors.delete(data);
    return copied;
  };
  const copyFields = (data: object): object => {
    const keys = Object.keys(data);
    const items = checked(keys.map((key) => Reflect.get(data, key)));
    const fields: Record<string, unknown> = {};
    for (const [at, key] of keys.entries()) {
      if (key === "__proto__") warn("left out a field named `__proto__`");
      else fields[key] = copy(items[at], key);
    }
    return fields;
  };
  // Checks all children before copying any, so that a long doubly linked list, such as Node's timers, fails at once.
  const checked = (items: readonly unknown[]): readonly unknown[] => {
    if (!items.some((item) => typeof item === "object" && ancestors.has(item))) return items;
    throw mosaikError("not-encodable", "socket.io cannot send a value with a circular reference; send plain data");
  };
  return copy(root, "");
}

/** Like `plainOf`, but leaves out the fields that cannot be copied, such as a timer in `socket.data`. */
export function plainFieldsOf(name: string, value: unknown, warn: Warn): unknown {
  const attempt = (field: string, read: () => unknown): unknown => {
    try {
      return read();
    } catch (cause) {
      return warn(`left out a field of \`${name}\` that is not plain data; keep it outside the socket`, {
        field,
        cause,
      });
    }
  };
  try {
    return plainOf(value, warn);
  } catch {
    const data: object = Object(attempt("toJSON", () => jsonOf(value, "")));
    const fields = Object.keys(data)
      .filter((key) => key !== "__proto__")
      .map((key) => [key, attempt(key, () => plainOf(Reflect.get(data, key), warn))] as const);
    if (Array.isArray(data)) return fields.map(([, item]) => item);
    return Object.fromEntries(fields.filter(([, item]) => item !== undefined));
  }
}

function isBinary(value: unknown): value is ArrayBuffer | ArrayBufferView {
  return typeof value === "object" && (ArrayBuffer.isView(value) || types.isArrayBuffer(value));
}

function isOrdinaryDate(value: unknown): boolean {
  if (typeof value !== "object" || !types.isDate(value)) return false;
  return value.constructor.name === "Date" && !Object.hasOwn(value, "toJSON") && !Number.isNaN(value.getTime());
}

function jsonOf(value: unknown, key: string | number): unknown {
  if ((typeof value !== "object" || value === null) && typeof value !== "bigint") return value;
  const { toJSON } = value as { toJSON?: unknown };
  return typeof toJSON === "function" ? toJSON.call(value, String(key)) : value;
}

/** Replaces each `Uint8Array` in a decoded value with a `Buffer`, in place. */
export function withBuffers<T>(value: T): T {
  if (typeof value !== "object" || value === null) return value;
  if (isBinary(value)) return (types.isUint8Array(value) ? bufferOf(value) : value) as T;
  const fields = value as Record<string | number, unknown>;
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    if (typeof fields[key] === "object") fields[key] = withBuffers(fields[key]);
  }
  return value;
}

function bufferOf(bytes: ArrayBuffer | ArrayBufferView): Buffer {
  return ArrayBuffer.isView(bytes) ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength) : Buffer.from(bytes);
}

/** The first byte of a packed value. */
const FORMAT = { messagePack: 1, json: 2 } as const;
const BYTES_KEY = "mosaik:base64";

/**
 * Encodes the result of `plainOf`. Falls back to JSON, because our MessagePack limits the number of items in a value.
 */
export function pack(value: unknown): Uint8Array {
  try {
    return Buffer.concat([Uint8Array.of(FORMAT.messagePack), encodeMessagePack(value, 2).bytes]);
  } catch {
    const text = JSON.stringify(value, function (this: Record<string, unknown>, key, item: unknown) {
      const original = this[key];
      return isBinary(original) ? { [BYTES_KEY]: bufferOf(original).toString("base64") } : item;
    });
    return Buffer.concat([Uint8Array.of(FORMAT.json), Buffer.from(text)]);
  }
}

/** Whether `pack` used the encoding that a stream uses too. */
export function isMessagePack(packed: Uint8Array): boolean {
  return packed[0] === FORMAT.messagePack;
}

export function unpack<T>(packed: Uint8Array): T {
  const body = packed.subarray(1);
  if (isMessagePack(packed)) return withBuffers(decodeMessagePack(body, 2) as T);
  return JSON.parse(bufferOf(body).toString(), (_key, item) =>
    typeof item?.[BYTES_KEY] === "string" ? Buffer.from(item[BYTES_KEY], "base64") : item,
  );
}
