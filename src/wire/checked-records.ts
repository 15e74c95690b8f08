import { types } from "node:util";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { collectionOf, itemsOf } from "./field-uses.ts";
import { type PlainIssue, plainIssue, type Schema, validate } from "./standard-schema.ts";
import { kindOf } from "./value-kinds.ts";

/** A schema that declares a field rejects this as its value, and a schema that strips the field does not. */
export const INVALID = Symbol("invalid");
/** Each level costs a validation. A deeper record does not count as checked. */
const LEVELS_MAX = 16;

type Path = PlainIssue["path"];

/** The issue of a union contains those of its variants: in `errors` for Zod, and in `issues` for Valibot. */
interface Issue extends StandardSchemaV1.Issue {
  readonly errors?: readonly (readonly Issue[])[];
  readonly issues?: readonly Issue[];
}

/**
 * Returns a test of whether an object schema checks a record of this value. The evidence is an issue whose path leads
 * into the record when all its fields are invalid.
 */
export function checkedRecords(schema: Schema<unknown>, value: unknown): (record: object) => boolean {
  const checked = new Set<object>();
  let levels = LEVELS_MAX;
  return (record) => {
    while (levels > 0 && !checked.has(record)) {
      const { size } = checked;
      for (const path of rejectedPaths(schema, spoil(value, checked))) addOnPath(checked, value, path);
      levels = checked.size > size ? levels - 1 : 0;
    }
    return checked.has(record);
  };
}

/** Makes every field invalid, even an absent one, in the outermost records that are not known to be checked. */
function spoil(item: unknown, checked: ReadonlySet<object>): unknown {
  if (typeof item !== "object" || item === null) return item;
  const kind = kindOf(item);
  const spoilItem = (inner: unknown): unknown => spoil(inner, checked);
  if (kind === "array" || kind === "map" || kind === "set") return collectionOf(kind, itemsOf(item).map(spoilItem));
  if (kind !== "record") return item;
  const handler: ProxyHandler<Record<PropertyKey, unknown>> = checked.has(item)
    ? { get: (target, name) => spoilItem(target[name]) }
    : { get: (target, name) => (name in Object.prototype ? target[name] : INVALID), has: () => true };
  return new Proxy({ ...item }, handler);
}

function rejectedPaths(schema: Schema<unknown>, value: unknown): readonly Path[] {
  try {
    const result = validate(schema, value);
    return result.ok ? [] : Array.from(result.issues).flatMap(pathsOf);
  } catch {
    return [];
  }
}

function pathsOf(issue: Issue): readonly Path[] {
  const { path } = plainIssue(issue);
  const variants = issue.errors?.flat() ?? issue.issues ?? [];
  return [path, ...variants.flatMap(pathsOf).map((inner) => [...path, ...inner])];
}

function addOnPath(checked: Set<object>, value: unknown, path: Path): void {
  let item = value;
  for (const key of path) {
    if (typeof item !== "object" || item === null) return;
    checked.add(item);
    item = types.isMap(item) ? item.get(key) : Reflect.get(item, key);
  }
}
