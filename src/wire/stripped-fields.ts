import { isDeepStrictEqual, types } from "node:util";
import { allListed, collectionOf, itemsOf, objectsIn, type Use, type Uses, watchUses } from "./field-uses.ts";
import { heldRecords, type MayBeHeld } from "./held-records.ts";
import { type Schema, tryValidate } from "./standard-schema.ts";
import { kindOf } from "./value-kinds.ts";

/** Each name that is tried costs a validation. Beyond this many, a field stays if the schema reads it. */
const NAMES_MAX = 256;
const NEEDS = new WeakMap<object, Needs>();
const NO_NEEDS: Needs = { fields: new Map(), records: new Set() };
const OMIT_ALL: Omission = { records: new Set(), uses: () => "ignored", keeps: () => false };
/** A schema that declares a field rejects this as its value, and a schema that strips the field does not. */
const INVALID = Symbol("invalid");

/** Fields by their depth and name, each with the place of its object: that depth, and the name of its parent. */
type Fields = ReadonlyMap<string, string>;

/** The listed fields that a schema has needed although its output lacks them. */
interface Needs {
  /** Such as those that a first step renames. */
  readonly fields: Fields;
  /** The places of the objects whose names are data, as in a record that becomes a `Map`. No name is tried there. */
  readonly records: ReadonlySet<string>;
}

/** Decides on the fields that the output lacks. A named one stays, an ignored one goes, and `keeps` judges a listed one. */
interface Omission extends Pick<Needs, "records"> {
  readonly uses: Uses;
  readonly keeps: (field: string, place: string) => boolean;
  /** Keeps a field because a hidden part of the output may hold its record. */
  readonly mayBeHeld?: MayBeHeld | undefined;
  /** Sets the other fields to `INVALID` instead of removing them. */
  readonly invalidates?: boolean;
}

interface Trial {
  readonly schema: Schema<unknown>;
  readonly value: unknown;
  readonly output: unknown;
  /** The output has an instance or a function, whose private data no comparison sees. */
  readonly hasHiddenPart: boolean;
}

/**
 * Removes the fields that a schema strips from its input, at any depth. The result is still an input, because the
 * receiver applies the schema again, so a field that the schema declares or a transform reads stays.
 *
 * @param output - what the schema has returned for `value`
 * @returns a copy, or `value` itself if nothing is stripped
 */
export function omitStrippedFields<T>(schema: Schema<unknown> | undefined, value: T, output: unknown): T {
  if (schema === undefined) return value;
  const needs = NEEDS.get(schema);
  if (needs !== undefined) return omitUnneeded(trialOf(schema, value, output), needs) as T;
  // Most schemas need nothing that their output lacks, and are never watched.
  const bare = omitMissing(value, output, OMIT_ALL);
  if (Object.is(bare, value)) return value;
  const trial = trialOf(schema, value, output);
  if (!trial.hasHiddenPart && isEnough(trial, OMIT_ALL, bare)) return bare as T;
  NEEDS.set(schema, NO_NEEDS);
  return omitUnneeded(trial, NO_NEEDS) as T;
}

function trialOf(schema: Schema<unknown>, value: unknown, output: unknown): Trial {
  const hasHiddenPart = [...objectsIn(output)].some((object) => kindOf(object) === undefined);
  return { schema, value, output, hasHiddenPart };
}

function omitUnneeded(trial: Trial, needs: Needs): unknown {
  const { schema, value, output, hasHiddenPart } = trial;
  const { records, fields } = needs;
  const watch = watchUses(schema, value);
  const known: Omission = {
    records,
    uses: watch.uses,
    mayBeHeld: hasHiddenPart ? heldRecords(schema, output, watch) : undefined,
    keeps: (field) => fields.has(field),
  };
  const kept = omitMissing(value, output, known);
  if (isEnough(trial, known, kept)) return kept;
  const isWatchedFully = isEnough(trial, { ...known, keeps: () => true });
  return learnNeeds(trial, needs, isWatchedFully ? known : { ...known, uses: allListed });
}

/** Tries to omit each new listed name, and remembers those that the schema needs. */
function learnNeeds(trial: Trial, { fields: known, records }: Needs, base: Omission): unknown {
  const { schema, value, output } = trial;
  const needed = new Map<string, string>();
  omitMissing(value, output, { ...base, keeps: (field, place) => needed.set(field, place).has(field) });
  const omission: Omission = { ...base, keeps: (field) => needed.has(field) };
  // One name stands for all those of a crowded place.
  const crowded = crowdedPlaces(needed);
  const doubtful = [...needed].filter(([field, place]) => !known.has(field) && (crowded.get(place) ?? field) === field);
  const fields = new Map(known.size > 4 * NAMES_MAX ? [] : known);
  const found: string[] = [];
  for (const [field, place] of doubtful.length > NAMES_MAX ? [] : doubtful) {
    needed.delete(field);
    if (isEnough(trial, omission)) continue;
    needed.set(field, place);
    fields.set(field, place);
    if (crowded.has(place)) found.push(place);
  }
  const places = [...records, ...found, ...crowdedPlaces(fields).keys()];
  NEEDS.set(schema, { fields, records: new Set(places.slice(-NAMES_MAX)) });
  return omitMissing(value, output, omission);
}

/** True if the value has the same output after the omission. */
function isEnough(trial: Trial, omission: Omission, kept = omitMissing(trial.value, trial.output, omission)): boolean {
  const { schema, value, output } = trial;
  if (Object.is(kept, value)) return true;
  const checked = tryValidate(schema, kept);
  if (!checked.ok) return false;
  if (isDeepStrictEqual(checked.value, output)) {
    if (!trial.hasHiddenPart) return true;
  } else {
    const again = tryValidate(schema, value);
    if (!again.ok || !agreesWhereStable(checked.value, output, again.value)) return false;
  }
  // A field may affect a part that cannot be compared, such as a salted hash, so those that the schema declares stay.
  return tryValidate(schema, omitMissing(value, output, { ...omission, invalidates: true })).ok;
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
  const kind = kindOf(given);
  if (kind === "record") return omitFromRecord(given as Record<string, unknown>, output, omission, depth, parent);
  if (kind !== "array" && kind !== "map" && kind !== "set") return given;
  const items = itemsOf(given);
  const outputs = kindOf(Object(output)) === kind ? itemsOf(output as object) : [];
  const isAligned = items.length === outputs.length;
  const kept = items.map((item, at) =>
    omitMissing(item, isAligned ? outputs[at] : undefined, omission, depth + 1, parent),
  );
  return kept.every((item, at) => Object.is(item, items[at])) ? given : collectionOf(kind, kept);
}

function omitFromRecord(
  given: Record<string, unknown>,
  counterpart: unknown,
  omission: Omission,
  depth: number,
  parent: string,
): object {
  const output: Record<string, unknown> = Object(counterpart);
  const isData = omission.records.size > 0 && omission.records.has(`${depth} ${parent}`);
  const isHeld: { [use in Use]?: boolean } = {};
  let copy: Map<string, unknown> | undefined;
  for (const name of Object.keys(given)) {
    const item = given[name];
    const isInOutput = Object.hasOwn(output, name);
    const use = isInOutput ? "named" : omission.uses(given, name);
    if (use !== "named") isHeld[use] ??= omission.mayBeHeld?.(given, counterpart, use) === true;
    const isKept =
      use === "named" ||
      isHeld[use] ||
      (use === "listed" && (isData || omission.keeps(`${depth} ${name}`, `${depth} ${parent}`)));
    const itemOutput = isInOutput ? output[name] : undefined;
    const kept = isKept ? omitMissing(item, itemOutput, omission, depth + 1, isData ? "" : name) : INVALID;
    if (Object.is(kept, item)) continue;
    copy ??= new Map(Object.entries(given));
    if (isKept || omission.invalidates) copy.set(name, kept);
    else copy.delete(name);
  }
  return copy === undefined ? given : Object.fromEntries(copy);
}

/** Ignores the places where two outputs for one input differ, such as a default that is the time or a random id. */
function agreesWhereStable(candidate: unknown, first: unknown, second: unknown): boolean {
  if (isDeepStrictEqual(first, second)) return isDeepStrictEqual(candidate, first);
  if (typeof first !== "object" || first === null) return typeof candidate === typeof first;
  const [candidateParts, secondParts] = [partsOf(candidate), partsOf(second)];
  return Object.entries(partsOf(first)).every(([name, item]) =>
    agreesWhereStable(candidateParts[name], item, secondParts[name]),
  );
}

function partsOf(value: unknown): Record<string, unknown> {
  return Object(types.isMap(value) || types.isSet(value) ? [...value] : value);
}
