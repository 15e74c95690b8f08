import { inspect } from "node:util";
import { isError, MosaikError } from "../errors.ts";

const TEXT_LENGTH_MAX = 8_192;
const ITEMS_MAX = 32;
const LEVELS_MAX = 4;
const CAUSES_MAX = 8;
const REPORTED_FIELDS_MAX = 8;
/**
 * Fields of Node's errors that are logged with the message. Other fields are omitted because they may contain
 * application data.
 */
const FACTS = ["code", "errno", "syscall", "path", "dest", "hostname", "address", "port"];
/** Fields of a `MosaikError` that are logged. Payloads in `details` are not enumerable, so they are left out. */
const OWN_FACTS = ["code", "outcome", "details"];

/**
 * Makes the fields of a log line safe for any logger: their size is bounded, and reading them never throws.
 *
 * `JSON.stringify` prints an `Error` as `{}`. So each error is replaced by a copy that `JSON.stringify` and `console`
 * show with name, message, code and causes. The copy is an instance of the same class.
 */
export function loggableFields(fields: object): object {
  try {
    const entries = Object.entries(fields);
    if (entries.every(([, value]) => isPlain(value))) return fields;
    return Object.fromEntries(
      entries.map(([key, value]) => [key, key === "cause" ? thrown(value, 1) : plain(value, 1)]),
    );
  } catch {
    return { problem: "the fields of this log line cannot be read" };
  }
}

/** Returns an error as text, with its causes. Other values are returned unchanged. */
export function errorText(value: unknown): unknown {
  return isError(value) ? inspect(value) : value;
}

/** True for a value that needs no copy. Most fields are such values. */
function isPlain(value: unknown): boolean {
  if (typeof value === "string") return value.length <= TEXT_LENGTH_MAX;
  return ["number", "boolean", "undefined"].includes(typeof value) || value === null;
}

function plain(value: unknown, level: number): unknown {
  if (typeof value === "string") return bounded(value);
  if (typeof value === "bigint") return String(value);
  if (typeof value === "symbol" || typeof value === "function") return `[${typeof value}]`;
  if (typeof value !== "object" || value === null) return value;
  if (isError(value)) return thrown(value, level);
  if (level >= LEVELS_MAX || ArrayBuffer.isView(value)) return "[object]";
  if (Array.isArray(value)) {
    // The issues of a schema have a `toJSON` that omits the rejected value.
    const items: unknown[] = (value as { toJSON?: () => unknown[] }).toJSON?.() ?? value;
    return items.slice(0, ITEMS_MAX).map((item) => plain(item, level + 1));
  }
  const entries = Object.entries(value).slice(0, ITEMS_MAX);
  return Object.fromEntries(entries.map(([key, item]) => [key, plain(item, level + 1)]));
}

/** Converts any caught value to a loggable one. */
function thrown(value: unknown, level: number): unknown {
  if (typeof value !== "object" || value === null) return plain(value, level);
  if (level > CAUSES_MAX) return "[more causes]";
  try {
    return isError(value) ? copyOf(value, level) : describe(value);
  } catch {
    return "[an object that cannot be read]";
  }
}

/**
 * Describes a thrown object that is not an `Error`. Lists its fields without their values, which may be application
 * data.
 */
function describe(value: object): Error {
  const fields =
    Array.isArray(value) || ArrayBuffer.isView(value) ? [] : Object.keys(value).slice(0, REPORTED_FIELDS_MAX);
  const what =
    fields.length === 0 ? "an object" : `an object with ${fields.map((name) => `\`${name.slice(0, 64)}\``).join(", ")}`;
  const said = textOf(value, "message");
  const error = new Error(`${said === undefined ? "" : `${said}: `}${what} was thrown, which is not an Error`);
  // The stack would show frames of this file only.
  error.stack = `${error.name}: ${error.message}`;
  const code = read(value, "code");
  return copyOf(code === undefined ? error : Object.assign(error, { code }), CAUSES_MAX);
}

function copyOf(error: Error, level: number): Error {
  const prototype: unknown = Object.getPrototypeOf(error);
  const copy = Object.create(prototype instanceof Error ? prototype : Error.prototype) as Error;
  const add = (key: PropertyKey, value: unknown, enumerable = false): void => {
    if (value !== undefined)
      Object.defineProperty(copy, key, { value, enumerable, writable: true, configurable: true });
  };
  const name = textOf(error, "name") ?? "Error";
  const message = textOf(error, "message") ?? "";
  add("name", name);
  add("message", message);
  add("stack", textOf(error, "stack") ?? `${name}: ${message}`);
  for (const fact of MosaikError.is(error) ? OWN_FACTS : FACTS) add(fact, plain(read(error, fact), 1), true);
  add("cause", thrown(read(error, "cause"), level + 1));
  // Node's AggregateError holds one error for each address that refused a connection, and its own message is empty.
  const errors = read(error, "errors");
  const some = Array.isArray(errors) ? errors.slice(0, REPORTED_FIELDS_MAX) : undefined;
  // Each error may contain just as many others, so each step uses half of the allowed depth.
  add(
    "errors",
    some?.map((one) => thrown(one, level + CAUSES_MAX / 2)),
  );
  add("toJSON", () =>
    Object.assign({ name, message }, copy, { stack: copy.stack, cause: copy.cause, errors: read(copy, "errors") }),
  );
  // `console` shows two levels only, and the reason is often in the third.
  add(inspect.custom, (_depth: number, options: object) => {
    try {
      return inspect(copy, { ...options, depth: null, customInspect: false });
    } catch {
      return copy.stack; // another member of its class threw
    }
  });
  return copy;
}

function textOf(value: object, key: string): string | undefined {
  const text = read(value, key);
  return typeof text === "string" ? bounded(text) : undefined;
}

/** Returns undefined if an application getter throws. */
function read(value: object, key: string): unknown {
  try {
    return Reflect.get(value, key);
  } catch {
    return undefined;
  }
}

function bounded(text: string): string {
  return text.length <= TEXT_LENGTH_MAX ? text : `${text.slice(0, TEXT_LENGTH_MAX)}… (${text.length} characters)`;
}
