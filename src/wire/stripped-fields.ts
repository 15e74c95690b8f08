import { isDeepStrictEqual } from "node:util";
import { type Schema, tryValidate } from "./standard-schema.ts";
import { kindOf } from "./value-kinds.ts";

/** A value with more names than this uses them as data, and trying each one would take quadratic time. */
const NAMES_MAX = 256;
const NEEDS = new WeakMap<object, Needs>();
const NO_NEEDS: Needs = { fields: new Map(), records: new Set() };
/** A schema that declares a field rejects this as its value, and a schema that strips the field does not. */
const INVALID = Symbol("invalid");

/** Fields by their depth and name, each with the place of its object: that depth, and the name of its parent. */
type Fields = ReadonlyMap<string, string>;

/** What a schema has needed although its output lacks it. */
interface Needs {
  /** Such as those that a transform renames. */
  readonly fields: Fields;
  /** The places of the objects whose names are data, as in a record that becomes a `Map`. They keep every name. */
  readonly records: ReadonlySet<string>;
}

interface Omission extends Pick<Needs, "records"> {
  readonly keeps: (field: string, place: string) => boolean;
  /** Sets the other fields to `INVALID` instead of removing them. */
  readonly invalidates?: boolean;
}

/**
 * Removes the fields that a schema strips from its input, at any depth. The result is still an input, because the
 * receiver applies the schema again, so a field that a transform reads stays.
 *
 * @param output - what the schema has returned for `value`
 * @returns a copy, or `value` itself if nothing is stripped
 */
export function omitStrippedFields<T>(schema: Schema<unknown> | undefined, value: T, output: unknown): T {
  if (schema === undefined) return value;
  const { fields: known, records } = NEEDS.get(schema) ?? NO_NEEDS;
  const keeping = (fields: Fields, invalidates = false): T =>
    omitMissing(value, output, { records, keeps: (field) => fields.has(field), invalidates }) as T;
  const kept = keeping(known);
  if (Object.is(kept, value)) return value;
  const areEnough = (fields: Fields, candidate = keeping(fields)): boolean => {
    const checked = tryValidate(schema, candidate);
    if (!checked.ok) return false;
    if (isDeepStrictEqual(checked.value, output)) {
      if (!hasInstance(output)) return true;
    } else {
      const again = tryValidate(schema, value);
      if (!again.ok || !agreesWhereStable(checked.value, output, again.value)) return false;
    }
    // A field may affect a part that cannot be compared, such as a salted hash, so those that the schema declares stay.
    return tryValidate(schema, keeping(fields, true)).ok;
  };
  if (areEnough(known, kept)) return kept;

  const needed = new Map<string, string>();
  omitMissing(value, output, { records, keeps: (field, place) => needed.set(field, place).has(field) });
  if (needed.size > NAMES_MAX) return value;
  for (const [field, place] of [...needed]) {
    needed.delete(field);
    if (!areEnough(needed)) needed.set(field, place);
  }
  const fields = known.size > 4 * NAMES_MAX ? needed : new Map([...known, ...needed]);
  NEEDS.set(schema, { fields, records: new Set([...records, ...recordsAmong(fields)].slice(-NAMES_MAX)) });
  return keeping(needed);
}

/** The places that have needed so many names that they would keep bringing new ones. */
function recordsAmong(fields: Fields): readonly string[] {
  const counts = new Map<string, number>();
  for (const place of fields.values()) counts.set(place, (counts.get(place) ?? 0) + 1);
  return [...counts].flatMap(([place, count]) => (count > NAMES_MAX ? [place] : []));
}

/** Omits the fields that `output` lacks at the same place, unless `keeps` returns true. Copies only what changes. */
function omitMissing(given: unknown, output: unknown, omission: Omission, depth = 0, parent = ""): unknown {
  if (typeof given !== "object" || given === null || given === output) return given;
  if (hidesContent(output)) return given;
  const kind = kindOf(given);
  if (kind === "record")
    return omitFromRecord(given as Record<string, unknown>, Object(output), omission, depth, parent);
  if (kind !== "array" && kind !== "map" && kind !== "set") return given;
  const items = itemsOf(given);
  const outputs = kindOf(Object(output)) === kind ? itemsOf(output as object) : [];
  const isAligned = items.length === outputs.length;
  const kept = items.map((item, at) =>
    omitMissing(item, isAligned ? outputs[at] : undefined, omission, depth + 1, parent),
  );
  if (kept.every((item, at) => Object.is(item, items[at]))) return given;
  if (kind === "map") return new Map(kept as [unknown, unknown][]);
  return kind === "set" ? new Set(kept) : kept;
}

function omitFromRecord(
  given: Record<string, unknown>,
  output: Record<string, unknown>,
  omission: Omission,
  depth: number,
  parent: string,
): object {
  const isData = omission.records.size > 0 && omission.records.has(`${depth} ${parent}`);
  let copy: Map<string, unknown> | undefined;
  for (const name of Object.keys(given)) {
    const item = given[name];
    const isInOutput = Object.hasOwn(output, name);
    const isKept = isInOutput || isData || omission.keeps(`${depth} ${name}`, `${depth} ${parent}`);
    const itemOutput = isInOutput ? output[name] : undefined;
    const kept = isKept ? omitMissing(item, itemOutput, omission, depth + 1, isData ? "" : name) : INVALID;
    if (Object.is(kept, item)) continue;
    copy ??= new Map(Object.entries(given));
    if (isKept || omission.invalidates) copy.set(name, kept);
    else copy.delete(name);
  }
  return copy === undefined ? given : Object.fromEntries(copy);
}

/** True if the output contains an instance of a class, whose private fields no comparison sees. */
function hasInstance(output: unknown, seen = new Set<object>()): boolean {
  if (typeof output !== "object" || output === null || seen.has(output)) return false;
  seen.add(output);
  const kind = kindOf(output);
  if (kind === "record") return Object.values(output).some((item) => hasInstance(item, seen));
  if (kind !== "array" && kind !== "map" && kind !== "set") return kind === undefined;
  return itemsOf(output).some((item) => hasInstance(item, seen));
}

/** An instance with only private fields equals every other one, so no comparison shows what it needs. */
function hidesContent(output: unknown): boolean {
  return typeof output === "object" && output !== null && !kindOf(output) && Object.keys(output).length === 0;
}

function itemsOf(collection: object): readonly unknown[] {
  return Array.isArray(collection) ? collection : [...(collection as Iterable<unknown>)];
}

/** Ignores the places where two outputs for one input differ, such as a default that is the time or a random id. */
function agreesWhereStable(candidate: unknown, first: unknown, second: unknown): boolean {
  if (isDeepStrictEqual(first, second)) return isDeepStrictEqual(candidate, first);
  if (typeof first !== "object" || first === null) return true;
  return Object.entries(first).every(([name, item]) =>
    agreesWhereStable(Object(candidate)[name], item, Object(second)[name]),
  );
}
