import { kindOf } from "../wire/index.ts";

/**
 * Removes the fields that `stored` lacks from `given`, at any depth. All other values stay as given, because a schema's
 * output may have a different type than its input.
 *
 * @returns a copy, or `given` itself if no field is missing
 */
export function omitStrippedFields(given: unknown, stored: unknown): unknown {
  if (typeof given !== "object" || given === null || typeof stored !== "object" || stored === null) return given;
  const kind = kindOf(given);
  if (kind !== kindOf(stored)) return given;
  if (kind === "record") return omitFromRecord(given, stored);
  if (kind !== "array" && kind !== "map" && kind !== "set") return given;
  const items = [...(given as Iterable<unknown>)];
  const storedItems = [...(stored as Iterable<unknown>)];
  if (items.length !== storedItems.length) return given;
  const kept = items.map((item, at) => omitStrippedFields(item, storedItems[at]));
  if (kept.every((item, at) => Object.is(item, items[at]))) return given;
  if (kind === "map") return new Map(kept as [unknown, unknown][]);
  return kind === "set" ? new Set(kept) : kept;
}

function omitFromRecord(given: object, stored: object): object {
  const fields = Object.entries(given);
  const kept = fields
    .filter(([name]) => Object.hasOwn(stored, name))
    .map(([name, item]) => [name, omitStrippedFields(item, Reflect.get(stored, name))] as const);
  const isSame = kept.length === fields.length && kept.every(([, item], at) => Object.is(item, fields[at]?.[1]));
  return isSame ? given : Object.fromEntries(kept);
}
