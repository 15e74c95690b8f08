// During a deploy, `update` can read a field that only a newer schema knows. Storing the schema's output would erase it.
import { isDeepStrictEqual } from "node:util";
import { MosaikError, mosaikError } from "../env/index.ts";
import { encodeMessagePackText } from "../wire/index.ts";

type Fields = Readonly<Record<string, unknown>>;
type Pair = readonly [output: unknown, given: unknown];

const NAME_LENGTH_MAX = 64;
const ERASED = "the schema strips the stored field";

/**
 * Adds to a schema's output the stored fields that it has stripped, and that `given` has unchanged. Copies only what
 * changes.
 *
 * @throws `schema-rejected` for a stripped field in an array, because its items cannot be matched with the stored ones
 */
export function withKeptFields<T>(output: T, given: unknown, stored: unknown): T {
  if (output === given || !isObject(output) || !isObject(given) || !isObject(stored)) return output;
  if (!isRecord(output)) {
    const name = findErasedField([[output, given]], [stored]);
    if (name === undefined) return output;
    const message = `${ERASED} \`${name.slice(0, NAME_LENGTH_MAX)}\` inside an array, where \`update\` cannot keep it: add it to the schema, or remove it in the callback`;
    throw mosaikError("schema-rejected", message, {
      outcome: "not-applied",
      details: { issues: [{ message }] },
      hidden: { rejected: [given] },
    });
  }
  const changed: [string, unknown][] = [];
  for (const name of Object.keys(given)) {
    if (!Object.hasOwn(stored, name)) continue;
    if (Object.hasOwn(output, name)) {
      const kept = withKeptFields(output[name], given[name], stored[name]);
      if (!Object.is(kept, output[name])) changed.push([name, kept]);
    } else if (isUnchanged(given[name], stored[name])) changed.push([name, stored[name]]);
  }
  return changed.length === 0 ? output : { ...output, ...Object.fromEntries(changed) };
}

/** Whether the error is that of `withKeptFields`, which depends on the stored value. */
export function isErasedField(error: unknown): boolean {
  return MosaikError.is(error, "schema-rejected") && error.message.startsWith(ERASED);
}

/**
 * Names a field that an output lacks, although its input and one of the stored values have it.
 *
 * @param pairs - everything at one path, in which all items of an array count as the same step
 */
function findErasedField(pairs: readonly Pair[], stored: readonly unknown[]): string | undefined {
  const storedFields = new Map<string | undefined, unknown[]>();
  for (const value of stored) for (const [name, field] of partsOf(value)) add(storedFields, name, field);
  const inner = new Map<string | undefined, Pair[]>();
  for (const [output, given] of pairs) {
    if (output === given) continue;
    const [outputs, parts] = [partsOf(output), partsOf(given)];
    for (const [at, [name, field]] of parts.entries()) {
      if (!storedFields.has(name)) continue;
      if (name === undefined) {
        if (outputs.length === parts.length) add(inner, name, [outputs[at]?.[1], field]);
      } else if (isRecord(output)) {
        if (!Object.hasOwn(output, name)) return name;
        add(inner, name, [output[name], field]);
      }
    }
  }
  for (const [name, nested] of inner) {
    const found = findErasedField(nested, storedFields.get(name) ?? []);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The fields of an object, or without names the items of an array, a `Set` or a `Map`. */
function partsOf(value: unknown): readonly (readonly [name: string | undefined, part: unknown])[] {
  if (!isObject(value) || ArrayBuffer.isView(value)) return [];
  if (!(Symbol.iterator in value)) return Object.entries(value);
  return Array.from(value as unknown as Iterable<unknown>, (item) => [undefined, item]);
}

function add<T>(lists: Map<string | undefined, T[]>, name: string | undefined, item: NoInfer<T>): void {
  if (lists.get(name)?.push(item) === undefined) lists.set(name, [item]);
}

/** A client returns a stored `Buffer` as a `Uint8Array`, so equal bytes count too. */
function isUnchanged(given: unknown, stored: unknown): boolean {
  if (isDeepStrictEqual(given, stored)) return true;
  try {
    return encodeMessagePackText(given, 2) === encodeMessagePackText(stored, 2);
  } catch {
    return false;
  }
}

function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}

/** True for a plain object of any realm. */
function isRecord(value: unknown): value is Fields {
  return isObject(value) && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype) === null;
}
