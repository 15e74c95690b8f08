import { type Schema, tryValidate } from "./standard-schema.ts";
import { kindOf } from "./value-kinds.ts";

/**
 * How a schema has used a field. It has `named` one that it asked for or passed on. It has `listed` one that it met
 * while it went through a whole object, which a record does, but so does a step that copies its input.
 */
export type Use = "ignored" | "named" | "listed";
export type Uses = (record: object, name: string) => Use;

export const allListed: Uses = () => "listed";

/** Returns the whole value, with one part replaced. */
type Replace = (part: unknown) => unknown;

export interface WatchedRecord {
  readonly record: object;
  readonly replace: Replace;
  /** The fields that the schema has asked for. */
  readonly names: ReadonlySet<PropertyKey>;
}

export interface FieldWatch {
  readonly uses: Uses;
  readonly records: ReadonlyMap<object, WatchedRecord>;
}

interface Watched extends WatchedRecord {
  readonly proxy: object;
  isListed: boolean;
}

/** Validates a value once, and watches how the schema uses its fields. It misses a use of a field's mere presence. */
export function watchUses(schema: Schema<unknown>, value: unknown): FieldWatch {
  const records = new Map<object, Watched>();
  const collections = new Map<object, object>();
  let isValidating = true;

  const watch = (item: unknown, replace: Replace): unknown => {
    if (typeof item !== "object" || item === null) return item;
    const kind = kindOf(item);
    if (kind === "record") return (records.get(item) ?? watchRecord(item, replace)).proxy;
    if (kind !== "array" && kind !== "map" && kind !== "set") return item;
    const watchItem = (inner: unknown, at: number, items: readonly unknown[]): unknown =>
      watch(inner, (part) => replace(collectionOf(kind, Object.assign([...items], { [at]: part }))));
    if (!collections.has(item)) collections.set(item, collectionOf(kind, itemsOf(item).map(watchItem)));
    return collections.get(item);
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
  if (!checked.ok) return { uses: allListed, records };
  isValidating = false;
  // The schema has passed on what its output contains, and may have passed on what it took without looking into it.
  const unopened = [...records.values()].filter(({ names, isListed }) => names.size === 0 && !isListed);
  objectsIn([checked.value, ...unopened.map(({ proxy }) => proxy)]);
  const uses: Uses = (record, name) => {
    const watched = records.get(record);
    if (watched === undefined || watched.names.size === 0) return "listed";
    if (!watched.names.has(name)) return "ignored";
    return watched.isListed ? "listed" : "named";
  };
  return { uses, records };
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
