import { type ContainerKind, stepOf } from "../plain/plain-chunks.ts";
import { kindOf } from "../plain/plain-kinds.ts";

/** A value in the state that a snapshot cannot hold, with its path. */
export interface UnstorableValue {
  readonly name: string;
  readonly value: unknown;
}

/** How many values are searched. An invalid value beyond that is detected by the next snapshot. */
const VALUES_MAX = 20_000;
/**
 * Records that had too many fields to be searched. They are remembered, because counting fields takes as long as
 * listing them.
 */
const LARGE_RECORDS = new WeakSet<object>();

/**
 * Searches for a value that is not plain data: a class instance, a function or a symbol.
 *
 * @param sourceOf - the object behind a view of an overlay
 * @param isKnown - true for objects that need no search
 */
export function findUnstorable(
  root: unknown,
  name: string,
  sourceOf: (value: object) => object,
  isKnown: (value: object) => boolean = () => false,
): UnstorableValue | undefined {
  const stack: UnstorableValue[] = [{ name, value: root }];
  const seen = new Set<unknown>();
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    if (seen.size + stack.length >= VALUES_MAX) return undefined;
    const { value } = next;
    if (typeof value === "function" || typeof value === "symbol") return next;
    if (typeof value !== "object" || value === null || seen.has(value) || isKnown(value)) continue;
    seen.add(value);
    const kind = kindOf(sourceOf(value));
    if (kind === undefined) return next;
    if (kind !== "record" && kind !== "array" && kind !== "map" && kind !== "set") continue;
    if (kind === "record" && isLarge(sourceOf(value))) return undefined;
    for (const [key, item] of entriesOf(value, kind)) {
      if (kind === "map") stack.push({ name: `a key of ${next.name}`, value: key });
      stack.push({ name: next.name + stepOf(kind, key), value: item });
      if (stack.length >= VALUES_MAX) return undefined;
    }
  }
  return undefined;
}

function isLarge(record: object): boolean {
  if (!LARGE_RECORDS.has(record) && Object.keys(record).length >= VALUES_MAX) LARGE_RECORDS.add(record);
  return LARGE_RECORDS.has(record);
}

function entriesOf(value: object, kind: ContainerKind): Iterable<readonly [unknown, unknown]> {
  if (kind === "record") return Object.entries(value);
  return (value as unknown[] | Map<unknown, unknown> | Set<unknown>).entries();
}
