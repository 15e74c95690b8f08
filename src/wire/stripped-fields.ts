import { isDeepStrictEqual } from "node:util";
import { type FieldTest, fieldsReadBy, itemsOf, objectsIn } from "./read-fields.ts";
import { type Schema, tryValidate } from "./standard-schema.ts";
import { kindOf } from "./value-kinds.ts";

/** Each name that is tried costs a validation. Beyond this many, a field stays if the schema reads it. */
const NAMES_MAX = 256;
const NEEDS = new WeakMap<object, Needs>();
const NO_NEEDS: Needs = { fields: new Map(), records: new Set() };
const OMIT_ALL: Omission = { records: new Set(), isRead: () => false, keeps: () => false };
const always = (): boolean => true;
/** A schema that declares a field rejects this as its value, and a schema that strips the field does not. */
const INVALID = Symbol("invalid");

/** Fields by their depth and name, each with the place of its object: that depth, and the name of its parent. */
type Fields = ReadonlyMap<string, string>;

/** What a schema has needed although its output lacks it. */
interface Needs {
  /** Such as those that a transform renames. */
  readonly fields: Fields;
  /** The places of the objects whose names are data, as in a record that becomes a `Map`. No name is tried there. */
  readonly records: ReadonlySet<string>;
}

interface Omission extends Pick<Needs, "records"> {
  /** A missing field stays only if this is true, and its object is a record or `keeps` is true. */
  readonly isRead: FieldTest;
  readonly keeps: (field: string, place: string) => boolean;
  /** Sets the other fields to `INVALID` instead of removing them. */
  readonly invalidates?: boolean;
}

interface Trial {
  readonly schema: Schema<unknown>;
  readonly value: unknown;
  readonly output: unknown;
}

/** Wraps a value, because that may be `undefined`. */
interface Copy {
  readonly value: unknown;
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
  const trial: Trial = { schema, value, output };
  const needs = NEEDS.get(schema);
  // Most schemas need nothing that their output lacks.
  const bare = needs === undefined ? sufficientCopy(trial, OMIT_ALL) : undefined;
  return (bare ?? omitUnneeded(trial, needs ?? NO_NEEDS)).value as T;
}

function omitUnneeded(trial: Trial, needs: Needs): Copy {
  const { records, fields } = needs;
  const keeps = (field: string): boolean => fields.has(field);
  const isRead = fieldsReadBy(trial.schema, trial.value);
  const copy = sufficientCopy(trial, { records, isRead, keeps });
  if (copy !== undefined) return copy;
  if (sufficientCopy(trial, { records, isRead, keeps: always })) return learnNeeds(trial, needs, isRead);
  // Watching has missed a field that counts.
  return sufficientCopy(trial, { records, isRead: always, keeps }) ?? learnNeeds(trial, needs, always);
}

/** Tries to omit each new name, and remembers those that the schema needs. */
function learnNeeds(trial: Trial, { fields: known, records }: Needs, isRead: FieldTest): Copy {
  const { schema, value, output } = trial;
  const needed = new Map<string, string>();
  omitMissing(value, output, { records, isRead, keeps: (field, place) => needed.set(field, place).has(field) });
  const omission: Omission = { records, isRead, keeps: (field) => needed.has(field) };
  // One name stands for all those of a crowded place.
  const crowded = crowdedPlaces(needed);
  const doubtful = [...needed].filter(([field, place]) => !known.has(field) && (crowded.get(place) ?? field) === field);
  const fields = new Map(known.size > 4 * NAMES_MAX ? [] : known);
  const found: string[] = [];
  for (const [field, place] of doubtful.length > NAMES_MAX ? [] : doubtful) {
    needed.delete(field);
    if (sufficientCopy(trial, omission)) continue;
    needed.set(field, place);
    fields.set(field, place);
    if (crowded.has(place)) found.push(place);
  }
  const places = [...records, ...found, ...crowdedPlaces(fields).keys()];
  NEEDS.set(schema, { fields, records: new Set(places.slice(-NAMES_MAX)) });
  return { value: omitMissing(value, output, omission) };
}

/** Omits fields from the value, and returns the result if it still has the same output. */
function sufficientCopy({ schema, value, output }: Trial, omission: Omission): Copy | undefined {
  const copy = { value: omitMissing(value, output, omission) };
  if (Object.is(copy.value, value)) return copy;
  const checked = tryValidate(schema, copy.value);
  if (!checked.ok) return undefined;
  if (isDeepStrictEqual(checked.value, output)) {
    if (!hasInstance(output)) return copy;
  } else {
    const again = tryValidate(schema, value);
    if (!again.ok || !agreesWhereStable(checked.value, output, again.value)) return undefined;
  }
  // A field may affect a part that cannot be compared, such as a salted hash, so those that the schema declares stay.
  return tryValidate(schema, omitMissing(value, output, { ...omission, invalidates: true })).ok ? copy : undefined;
}

/** The places with so many names that those are probably data, each with one of its fields. */
function crowdedPlaces(fields: Fields): ReadonlyMap<string, string> {
  const counts = new Map<string, number>();
  const crowded = new Map<string, string>();
  for (const [field, place] of fields) {
    const count = counts.get(place) ?? 0;
    if (count === NAMES_MAX) crowded.set(place, field);
    counts.set(place, count + 1);
  }
  return crowded;
}

/** Omits the fields that `output` lacks at the same place, unless the omission keeps them. Copies only what changes. */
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
    const isKept =
      isInOutput ||
      (omission.isRead(given, name) && (isData || omission.keeps(`${depth} ${name}`, `${depth} ${parent}`)));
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
function hasInstance(output: unknown): boolean {
  return [...objectsIn(output)].some((object) => kindOf(object) === undefined);
}

/** An instance with only private fields equals every other one, so no comparison shows what it needs. */
function hidesContent(output: unknown): boolean {
  return typeof output === "object" && output !== null && !kindOf(output) && Object.keys(output).length === 0;
}

/** Ignores the places where two outputs for one input differ, such as a default that is the time or a random id. */
function agreesWhereStable(candidate: unknown, first: unknown, second: unknown): boolean {
  if (isDeepStrictEqual(first, second)) return isDeepStrictEqual(candidate, first);
  if (typeof first !== "object" || first === null) return true;
  return Object.entries(first).every(([name, item]) =>
    agreesWhereStable(Object(candidate)[name], item, Object(second)[name]),
  );
}
