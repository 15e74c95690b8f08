import { type Schema, tryValidate } from "./standard-schema.ts";
import { kindOf } from "./value-kinds.ts";

export type FieldTest = (record: object, name: string) => boolean;

/**
 * Validates a value, and watches which of its fields the schema reads or passes on to its output. This takes one
 * validation however many fields there are. It is only a hint, because a schema can also depend on a field's presence.
 */
export function fieldsReadBy(schema: Schema<unknown>, value: unknown): FieldTest {
  const watched = new Map<object, { readonly proxy: object; readonly names: Set<PropertyKey> }>();
  const watch = (item: unknown): unknown => {
    if (typeof item !== "object" || item === null) return item;
    const kind = kindOf(item);
    if (kind === "array") return itemsOf(item).map(watch);
    if (kind === "map") return new Map(itemsOf(item).map(watch) as [unknown, unknown][]);
    if (kind === "set") return new Set(itemsOf(item).map(watch));
    return kind === "record" ? (watched.get(item)?.proxy ?? watchRecord(item)) : item;
  };
  const watchRecord = (record: object): object => {
    const names = new Set<PropertyKey>();
    const get = (target: object, name: PropertyKey): unknown => {
      names.add(name);
      return watch(Reflect.get(target, name));
    };
    // A copy, because the proxy of a frozen object must return its very fields.
    const proxy = new Proxy({ ...record }, { get });
    watched.set(record, { proxy, names });
    return proxy;
  };
  const checked = tryValidate(schema, watch(value));
  if (checked.ok) objectsIn(checked.value);
  return (record, name) => watched.get(record)?.names.has(name) === true;
}

/** Reads plain data to its full depth, and returns its objects. It does not look into an instance of a class. */
export function objectsIn(value: unknown): ReadonlySet<object> {
  const found = new Set<object>();
  const add = (item: unknown): void => {
    if (typeof item === "object" && item !== null) found.add(item);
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
