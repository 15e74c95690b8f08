// During a deploy, `update` can read a field that only a newer schema knows. Storing the schema's output would erase it.
import { isDeepStrictEqual } from "node:util";
import { MosaikError, mosaikError } from "../env/index.ts";
import { encodeMessagePackText, type Schema, tryValidate } from "../wire/index.ts";

type Fields = Readonly<Record<string, unknown>>;

const NAME_LENGTH_MAX = 64;
const ERASED = "the schema strips the stored field";

/**
 * Adds to a schema's output the fields that `given` has unchanged, and that the schema strips from the stored value too.
 * It knows any other field, such as that of a union's previous variant. Copies only what changes.
 *
 * @param readStored - returns a new copy each time, because a schema may change its input
 * @throws `schema-rejected` for such a field in an array, because its items cannot be matched with the stored ones
 */
export function withKeptFields<T>(
  schema: Schema<unknown> | undefined,
  output: T,
  given: unknown,
  readStored: () => unknown,
): T {
  let checked: ReturnType<typeof tryValidate> | undefined;
  return keepFields(output, given, readStored(), () => {
    checked ??= tryValidate(schema, readStored());
    return checked.ok ? checked.value : undefined;
  });
}

/** @param known - the schema's output for `stored`, if it accepts that. Only a stripped field needs it */
function keepFields<T>(output: T, given: unknown, stored: unknown, known: () => unknown): T {
  if (output === given || !isObject(output) || !isObject(given) || !isObject(stored)) return output;
  if (!isRecord(output)) {
    const name = findErasedField([output], [given], [stored], () => [known()]);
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
      const kept = keepFields(output[name], given[name], stored[name], () => Object(known())[name]);
      if (!Object.is(kept, output[name])) changed.push([name, kept]);
    } else if (isUnchanged(given[name], stored[name]) && !Object.hasOwn(Object(known()), name))
      changed.push([name, stored[name]]);
  }
  return changed.length === 0 ? output : { ...output, ...Object.fromEntries(changed) };
}

/** Whether the error is that of `withKeptFields`, which depends on the stored value. */
export function isErasedField(error: unknown): boolean {
  return MosaikError.is(error, "schema-rejected") && error.message.startsWith(ERASED);
}

/**
 * Names a stored field that fewer outputs than inputs have. It counts them, because a schema may reorder the items.
 * Each list has everything at one path, in which all items of an array count as the same step.
 */
function findErasedField(
  outputs: readonly unknown[],
  given: readonly unknown[],
  stored: readonly unknown[],
  known: () => readonly unknown[],
): string | undefined {
  if (outputs.every((output, at) => output === given[at])) return undefined;
  const records = outputs.filter(isRecord).length;
  // The schema removes items, or turns them into something else.
  if (outputs.length !== given.length || records < given.filter(isRecord).length) return undefined;
  const [outputParts, storedParts] = [partsByName(outputs), partsByName(stored)];
  for (const [name, parts] of partsByName(given)) {
    const [kept = [], before] = [outputParts.get(name), storedParts.get(name)];
    if (before === undefined || (name !== undefined && records === 0)) continue;
    const knownParts = (): readonly unknown[] => partsByName(known()).get(name) ?? [];
    const isErased = name !== undefined && kept.length < parts.length && knownParts().length < before.length;
    const found = isErased ? name : findErasedField(kept, parts, before, knownParts);
    if (found !== undefined) return found;
  }
  return undefined;
}

function partsByName(values: readonly unknown[]): ReadonlyMap<string | undefined, readonly unknown[]> {
  const lists = new Map<string | undefined, unknown[]>();
  for (const value of values)
    for (const [name, part] of partsOf(value)) if (lists.get(name)?.push(part) === undefined) lists.set(name, [part]);
  return lists;
}

/** The fields of an object, or without names the items of an array, a `Set` or a `Map`. */
function partsOf(value: unknown): readonly (readonly [name: string | undefined, part: unknown])[] {
  if (!isObject(value) || ArrayBuffer.isView(value)) return [];
  if (!(Symbol.iterator in value)) return Object.entries(value);
  return Array.from(value as unknown as Iterable<unknown>, (item) => [undefined, item]);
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
