import { type ContainerKind, stepOf } from "./plain-chunks.ts";
import { kindOf } from "./plain-kinds.ts";

/** Two values to compare, and their path. */
type Pair = readonly [one: unknown, other: unknown, path: string];
type Table = Map<unknown, unknown> | Set<unknown>;

/**
 * Returns the path of a place where two values differ. It ignores the order of keys, and values that are not plain
 * data. A field that is `undefined` counts as missing.
 *
 * @param valuesMax - the search ends after about this many values, so it also ends in a cycle
 */
export function findDifference(one: unknown, other: unknown, name: string, valuesMax: number): string | undefined {
  const stack: Pair[] = [[one, other, name]];
  let left = valuesMax;
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const [a, b, path] = next;
    if (isSame(a, b)) continue;
    if (Object(a) !== a || Object(b) !== b) return path;
    const kind = kindOf(a as object);
    if (kind !== kindOf(b as object)) return path;
    if (kind === undefined) continue;
    if (kind === "date" || kind === "typed" || kind === "buffer") {
      if (bytesOf(a as Date).equals(bytesOf(b as Date))) continue;
      return path;
    }
    if (sizeOf(a, kind) !== sizeOf(b, kind)) return path;
    for (const [key, item, otherItem] of pairsOf(a, b, kind)) {
      if (--left < 0) return undefined;
      if (!isSame(item, otherItem)) stack.push([item, otherItem, path + stepOf(kind, key)]);
    }
  }
  return undefined;
}

function isSame(one: unknown, other: unknown): boolean {
  return one === other || Object.is(one, other);
}

function bytesOf(value: Date | ArrayBuffer | ArrayBufferView): Buffer {
  if (ArrayBuffer.isView(value)) return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return "getTime" in value ? Buffer.from(String(value.getTime())) : Buffer.from(value);
}

function sizeOf(container: unknown, kind: ContainerKind): number | undefined {
  if (kind === "record") return undefined;
  return kind === "array" ? (container as unknown[]).length : (container as Table).size;
}

/** Each key of two containers of the same size, with its value in both. */
function* pairsOf(one: unknown, other: unknown, kind: ContainerKind): Generator<readonly [unknown, unknown, unknown]> {
  if (kind === "array") {
    for (const [at, item] of (one as unknown[]).entries()) yield [at, item, (other as unknown[])[at]];
  } else if (kind === "record") {
    const [a, b] = [one, other] as [Record<string, unknown>, Record<string, unknown>];
    for (const key of Object.keys(a)) yield [key, a[key], Object.hasOwn(b, key) ? b[key] : undefined];
    for (const key of Object.keys(b)) if (!Object.hasOwn(a, key)) yield [key, undefined, b[key]];
  } else {
    const table = other as Table;
    // Each copy has its own objects, so such keys are matched by their order.
    const withObjectKeys = [...table.entries()].filter(([key]) => Object(key) === key).reverse();
    for (const [key, item] of (one as Table).entries()) {
      if (Object(key) === key) yield [key, [key, item], withObjectKeys.pop()];
      else if (!table.has(key)) yield [key, true, false];
      else yield [key, item, "get" in table ? table.get(key) : key];
    }
  }
}
