import { inspect, types } from "node:util";

/** Describes the first difference between two values: `state.ids[3] is 5 vs. 7`. */
export function differenceOf(name: string, one: unknown, other: unknown): string {
  const items = itemsOf(one);
  const others = itemsOf(other);
  if (items === undefined || others === undefined || kindOf(one) !== kindOf(other)) return report(name, one, other);
  for (const [at, [key, value]] of items.entries()) {
    const [otherKey, otherValue] = others[at] ?? [undefined, undefined];
    if (at >= others.length) return `${name}${stepOf(one, key)} exists in only one of the two`;
    if (!isSame(key, otherKey))
      return `the entries of ${name} have different keys or a different order: ${report("the first differing key", key, otherKey)}`;
    if (!isSame(value, otherValue)) return differenceOf(`${name}${stepOf(one, key)}`, value, otherValue);
  }
  const [more] = others[items.length] ?? [];
  return others.length > items.length
    ? `${name}${stepOf(other, more)} exists in only one of the two`
    : report(name, one, other);
}

export function oneLine(value: unknown): string {
  return inspect(value, { depth: 4, breakLength: Number.POSITIVE_INFINITY }).slice(0, 500);
}

function report(name: string, one: unknown, other: unknown): string {
  const [a, b] = [one, other].map((value) =>
    inspect(value, { depth: 2, breakLength: Number.POSITIVE_INFINITY }).slice(0, 200),
  );
  return `${name} is ${a} vs. ${b}`;
}

/** Compares two values, including the order of fields. */
function isSame(one: unknown, other: unknown): boolean {
  const [items, others] = [itemsOf(one), itemsOf(other)];
  if (items === undefined || others === undefined) return Object.is(one, other) || inspect(one) === inspect(other);
  return (
    kindOf(one) === kindOf(other) &&
    items.length === others.length &&
    items.every(([key, value], at) => isSame(key, others[at]?.[0]) && isSame(value, others[at]?.[1]))
  );
}

function itemsOf(value: unknown): readonly (readonly [unknown, unknown])[] | undefined {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value) || types.isDate(value)) return undefined;
  if (value instanceof Map) return [...value];
  if (value instanceof Set) return [...value].map((item, at) => [at, item]);
  return Object.entries(value);
}

function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value);
}

export function stepOf(container: unknown, key: unknown): string {
  if (types.isMap(container)) return `.get(${inspect(key)})`;
  if (Array.isArray(container) || container instanceof Set) return `[${key}]`;
  return /^[A-Za-z_$][\w$]*$/.test(String(key)) ? `.${key}` : `[${inspect(key)}]`;
}
