import { type Schema, tryValidate } from "./standard-schema.ts";
import { kindOf } from "./value-kinds.ts";

/**
 * How a schema has used a field. It has `named` one that it asked for or passed on. It has `listed` one that it met
 * while it went through a whole object, which a record does, but so does a step that copies its input.
 */
export type Use = "ignored" | "named" | "listed";
export type Uses = (record: object, name: string) => Use;

export const allListed: Uses = () => "listed";

/** Each kind of record that is probed costs a validation. */
const PROBES_MAX = 64;

/** Returns the whole value, with one part replaced. */
type Replace = (part: unknown) => unknown;

interface Watched {
  readonly record: object;
  readonly replace: Replace;
  readonly proxy: object;
  readonly names: Set<PropertyKey>;
  isListed: boolean;
}

/**
 * Validates a value, and watches how the schema uses its fields. It misses a use of a field's mere presence.
 *
 * @param hasHiddenPart - the output has an instance or a function, in which a transform may keep a record whole
 */
export function watchUses(schema: Schema<unknown>, value: unknown, hasHiddenPart: boolean): Uses {
  const records = new Map<object, Watched>();
  const collections = new Map<object, object>();
  let isValidating = true;

  const watch = (item: unknown, replace: Replace): unknown => {
    if (typeof item !== "object" || item === null) return item;
    const kind = kindOf(item);
    if (kind === "record") return (records.get(item) ?? watchRecord(item, replace)).proxy;
    if (kind !== "array" && kind !== "map" && kind !== "set") return item;
    if (collections.has(item)) return collections.get(item);
    const watched = itemsOf(item).map((inner, at, items) =>
      watch(inner, (part) => replace(collectionOf(kind, Object.assign([...items], { [at]: part })))),
    );
    return collections.set(item, collectionOf(kind, watched)).get(item);
  };
  const watchRecord = (record: object, replace: Replace): Watched => {
    const names = new Set<PropertyKey>();
    // A copy, because the proxy of a frozen object must return its very fields.
    const proxy = new Proxy({ ...record } as Record<PropertyKey, unknown>, {
      get: (target, name) => names.add(name) && watch(target[name], (part) => replace({ ...record, [name]: part })),
      has: (target, name) => names.add(name) && name in target,
      ownKeys: (target) => {
        watched.isListed ||= isValidating;
        return Reflect.ownKeys(target);
      },
    });
    const watched: Watched = { record, replace, proxy, names, isListed: false };
    records.set(record, watched);
    return watched;
  };

  const root = watch(value, (whole) => whole);
  const checked = tryValidate(schema, root);
  if (!checked.ok) return allListed;
  isValidating = false;
  // The schema has passed on what its output contains, and may have passed on what it took without looking into it.
  const unopened = [...records.values()].filter(({ names, isListed }) => names.size === 0 && !isListed);
  const held = hasHiddenPart && !deletesUndeclared(schema) ? handedToTransforms(schema, [...records.values()]) : [];
  objectsIn([checked.value, [...unopened, ...held].map(({ proxy }) => proxy)]);
  return (record, name) => {
    const watched = records.get(record);
    if (watched === undefined || watched.names.size === 0) return "listed";
    if (!watched.names.has(name)) return "ignored";
    return watched.isListed ? "listed" : "named";
  };
}

/**
 * Of the records with an ignored field, those that a transform gets as they are, and so may keep. One record stands for
 * all from which the schema has read the same names.
 */
function handedToTransforms(schema: Schema<unknown>, records: readonly Watched[]): readonly Watched[] {
  const verdicts = new Map<string, boolean>();
  return records.filter((watched) => {
    const { record, names, isListed } = watched;
    if (isListed || names.size === 0 || Object.keys(record).every((name) => names.has(name))) return false;
    const kind = [...names].map(String).join();
    if (!verdicts.has(kind) && verdicts.size < PROBES_MAX) verdicts.set(kind, acceptsDisguised(schema, watched));
    return verdicts.get(kind) === true;
  });
}

/**
 * True if the schema reads and accepts the record when it poses as an array. An object schema that strips fields does
 * not, except in Valibot, where the record therefore poses as a function.
 */
function acceptsDisguised(schema: Schema<unknown>, { record, replace, names }: Watched): boolean {
  let isRead = false;
  const disguised = new Proxy(schema["~standard"].vendor === "valibot" ? () => {} : [], {
    get: (target, name) => {
      isRead ||= names.has(name);
      return Reflect.get(names.has(name) ? record : target, name);
    },
    has: (_, name) => name in record,
  });
  return tryValidate(schema, replace(disguised)).ok && isRead;
}

/** No disguise works for ArkType, whose object schemas accept both. They hand a record on unless told to strip it. */
function deletesUndeclared(schema: Schema<unknown>): boolean {
  const { vendor } = schema["~standard"];
  return vendor === "arktype" && JSON.stringify(Reflect.get(schema, "json") ?? {}).includes('"undeclared":"delete"');
}

/** Reads plain data to its full depth, and returns its objects and functions. It does not look into an instance. */
export function objectsIn(value: unknown): ReadonlySet<object> {
  const found = new Set<object>();
  const add = (item: unknown): void => {
    if ((typeof item === "object" && item !== null) || typeof item === "function") found.add(item);
  };
  add(value);
  for (const object of found) {
    const kind = kindOf(object);
    if (kind === "record") Object.values(object).forEach(add);
    else if (kind === "array" || kind === "map" || kind === "set") itemsOf(object).forEach(add);
  }
  return found;
}

export function itemsOf(collection: object): readonly unknown[] {
  return Array.isArray(collection) ? collection : [...(collection as Iterable<unknown>)];
}

export function collectionOf(kind: "array" | "map" | "set", items: readonly unknown[]): object {
  if (kind === "map") return new Map(items as [unknown, unknown][]);
  return kind === "set" ? new Set(items) : items;
}
