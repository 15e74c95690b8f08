import { types } from "node:util";
import { kindOfView } from "./buffer-view-codec.ts";

/**
 * The kind of an object that the codec can encode. `bytes` is a `Uint8Array` or a subclass such as `Buffer`. `view` is
 * an `ArrayBuffer` or any other view of one.
 */
export type ValueKind = "record" | "array" | "map" | "set" | "date" | "bytes" | "view";

/**
 * Returns the kind of an object, or undefined if the codec cannot encode it.
 *
 * Objects from another realm (`node:vm`, Jest) are plain data too, but have different prototypes. `kindOf` therefore
 * checks the object's internal type and counts its prototypes. An instance of a subclass has one extra prototype, and
 * is rejected because it would lose its class.
 */
export function kindOf(value: object): ValueKind | undefined {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return "record";
  if (types.isUint8Array(value)) return "bytes";
  // `Array.prototype` is an array itself, in each realm.
  if (Array.isArray(value)) return Array.isArray(prototype) ? "array" : undefined;
  const generations = generationsOf(prototype);
  // `Object.prototype` of another realm has the method `isPrototypeOf`. Fastify's parameters, queries and cookies have
  // an empty prototype.
  if (generations === 1)
    return Object.hasOwn(prototype, "isPrototypeOf") || Reflect.ownKeys(prototype).length === 0 ? "record" : undefined;
  if (types.isTypedArray(value)) return generations === 3 && kindOfView(value) >= 0 ? "view" : undefined;
  // Test suites replace `Date` by a subclass, whose instances have one prototype more.
  if (types.isDate(value)) return generations === 2 || prototype === Date.prototype ? "date" : undefined;
  if (generations !== 2) return undefined;
  if (types.isMap(value)) return "map";
  if (types.isSet(value)) return "set";
  return types.isArrayBuffer(value) || types.isDataView(value) ? "view" : undefined;
}

/** Number of prototypes from this one to the root. 4 stands for 4 or more. */
function generationsOf(prototype: object): number {
  let count = 1;
  for (let next = Object.getPrototypeOf(prototype); next !== null && count < 4; next = Object.getPrototypeOf(next)) {
    count += 1;
  }
  return count;
}

/** Describes a value's type for an error message, without revealing its content. */
export function describe(value: unknown): string {
  if (typeof value !== "object" || value === null) return `a ${typeof value}`;
  if (types.isPromise(value)) return "a Promise (is an `await` missing?)";
  const name: unknown = (value as { constructor?: { name?: unknown } }).constructor?.name;
  return typeof name === "string" && name !== "" ? `an instance of ${name}` : "an object of an unknown class";
}

export const USE_PLAIN_COPY = "use a plain copy";

/** Describes an object whose class cannot be encoded, and the likely fix. */
export function describeUnsupported(value: object): string {
  return types.isPromise(value) ? describe(value) : `${describe(value)}: ${USE_PLAIN_COPY}`;
}

/**
 * `String.prototype.isWellFormed` is ES2024. Node 20 and later have it, but our target's TypeScript library does not.
 */
export function isWellFormed(text: string): boolean {
  return (text as string & { isWellFormed(): boolean }).isWellFormed();
}
