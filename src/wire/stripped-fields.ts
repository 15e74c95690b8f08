import { isDeepStrictEqual } from "node:util";
import { type MosaikError, mosaikError } from "../env/index.ts";
import { type Schema, tryValidate } from "./standard-schema.ts";
import { kindOf } from "./value-kinds.ts";

const NAMED_MAX = 3;
const NAME_LENGTH_MAX = 64;

/**
 * Returns what to send for a value, which has no field that the schema's output lacks. The receiver applies the schema
 * again, so anything but the value itself is sent only if it gives the very same output.
 *
 * @param output - what the schema has returned for `value`
 * @returns `value` itself if the output lacks none of its fields
 * @throws `not-encodable` if the schema needs such a field, or may hide it in an instance or a function
 */
export function omitStrippedFields<T>(schema: Schema<unknown> | undefined, value: T, output: unknown): T {
  if (schema === undefined) return value;
  const lacking = new Set<string>();
  const kept = keepFieldsOf(value, output, lacking);
  if (lacking.size === 0) return value;
  if (!isPlainData(output)) throw refusal(value, [...lacking], "which a class instance or a function in it may hold");
  const again = tryValidate(schema, kept);
  if (again.ok && isDeepStrictEqual(again.value, output)) return kept as T;
  // The output may have what the input lacks, such as a default that differs in each run.
  const fromOutput = tryValidate(schema, output);
  if (fromOutput.ok && isDeepStrictEqual(fromOutput.value, output)) return output as T;
  const missed = again.ok ? [] : again.issues.map(({ path }) => `${path.at(-1)}`).filter((name) => lacking.has(name));
  throw refusal(value, [...(missed.length > 0 ? new Set(missed) : lacking)], "and the rest gives a different output");
}

function refusal(value: unknown, fields: readonly string[], reason: string): MosaikError {
  const names = fields.slice(0, NAMED_MAX).map((name) => `\`${name.slice(0, NAME_LENGTH_MAX)}\``);
  const more = fields.length > NAMED_MAX ? ` and ${fields.length - NAMED_MAX} more` : "";
  const fix = "pass only the schema's fields, or transform the value after receiving it";
  const text = `the schema's output lacks ${names.join(", ")}${more}, ${reason}: ${fix}`;
  return mosaikError("not-encodable", text, { outcome: "not-applied", hidden: { rejected: [value] } });
}

/**
 * Keeps the fields that `model` has at the same place. Copies only what changes.
 *
 * @param lacking - gets the names of the other fields
 */
export function keepFieldsOf(given: unknown, model: unknown, lacking = new Set<string>()): unknown {
  if (!isObject(given) || given === model) return given;
  const kind = kindOf(given);
  if (kind === "record") return keepInRecord(given, isObject(model) ? model : {}, lacking);
  if (kind === "array" || kind === "map" || kind === "set") {
    const [items, models] = [itemsOf(given), itemsOf(model)];
    const isAligned = items.length === models.length;
    const kept = items.map((item, at) => keepFieldsOf(item, isAligned ? models[at] : undefined, lacking));
    if (kept.every((item, at) => Object.is(item, items[at]))) return given;
    return kind === "array" ? kept : kind === "set" ? new Set(kept) : new Map(kept as [unknown, unknown][]);
  }
  if (kind !== undefined || !isObject(model) || kindOf(model) !== "record") return given;
  // The schema has copied fields of an instance, such as an ORM's entity. A codec would send its other fields too.
  const read = Object.keys(model).flatMap((name) => (name in given ? [[name, given[name]]] : []));
  return keepInRecord({ ...given, ...Object.fromEntries(read) }, model, lacking);
}

type Fields = Readonly<Record<string, unknown>>;

function keepInRecord(given: Fields, model: Fields, lacking: Set<string>): Fields {
  const names = Object.keys(given);
  let entries: [string, unknown][] | undefined;
  for (let at = 0; at < names.length; at++) {
    const name = names[at] as string;
    const isKept = Object.hasOwn(model, name);
    const item = given[name];
    const kept = isKept && isObject(item) ? keepFieldsOf(item, model[name], lacking) : item;
    if (!isKept || !Object.is(kept, item)) entries ??= names.slice(0, at).map((one) => [one, given[one]]);
    if (isKept) entries?.push([name, kept]);
    else lacking.add(name);
  }
  return entries === undefined ? given : Object.fromEntries(entries);
}

/** False if it contains an instance or a function, whose private data no comparison sees. */
function isPlainData(root: unknown): boolean {
  const found = new Set([root]);
  for (const value of found) {
    if (Object(value) !== value) continue;
    const kind = kindOf(value as object);
    if (kind === undefined) return false;
    for (const item of kind === "record" ? Object.values(value as object) : itemsOf(value))
      if (Object(item) === item) found.add(item);
  }
  return true;
}

function itemsOf(value: unknown): readonly unknown[] {
  if (Array.isArray(value)) return value;
  const kind = isObject(value) ? kindOf(value) : undefined;
  return kind === "map" || kind === "set" ? [...(value as Iterable<unknown>)] : [];
}

function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}
