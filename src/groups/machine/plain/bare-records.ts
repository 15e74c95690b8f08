// A *bare* record has no prototype, like the results of `Object.create(null)` and `Object.groupBy`. The codec gives
// every record one, so a piece of a snapshot lists the places of those that had none. A place counts the records among
// the piece's values, depth first, and in a map all keys before the values.
import { LIMITS } from "../../../env/index.ts";
import { DecodeError } from "../../../wire/index.ts";
import { kindOf } from "./plain-kinds.ts";

/**
 * Whether a record inherits nothing. That includes one with an empty prototype, which some parsers create because it is
 * faster.
 */
export function isBare(record: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(record);
  return prototype !== Object.prototype && (prototype === null || !Object.hasOwn(prototype, "isPrototypeOf"));
}

/** Like `Object.fromEntries`, but the result is bare if `original` is. */
export function recordLike(original: object, entries: Iterable<readonly [string, unknown]>): object {
  const record = Object.fromEntries(entries);
  return isBare(original) ? Object.setPrototypeOf(record, null) : record;
}

/** The places of the bare records among these values. Undefined if there are none. */
export function barePlacesIn(values: readonly unknown[]): number[] | undefined {
  let places: number[] | undefined;
  let place = 0;
  visitItems(values, 0, (record) => {
    if (isBare(record)) (places ??= []).push(place);
    place++;
  });
  return places;
}

/**
 * Removes the prototype of the records at these places.
 *
 * @throws DecodeError
 */
export function makeBare(values: readonly unknown[], places: unknown): void {
  const records: object[] = [];
  visitItems(values, 0, (record) => records.push(record));
  if (!Array.isArray(places)) throw new DecodeError("an invalid list of objects without a prototype");
  for (const place of places) {
    const record = typeof place === "number" ? records[place] : undefined;
    if (record === undefined) throw new DecodeError("an invalid list of objects without a prototype");
    Object.setPrototypeOf(record, null);
  }
}

type Visitor = (record: object) => unknown;

/** @returns false if it has stopped at a depth that the codec rejects, as in a circular reference */
function visitItems(items: Iterable<unknown>, depth: number, visitor: Visitor): boolean {
  for (const item of items) if (typeof item === "object" && item !== null && !visit(item, depth, visitor)) return false;
  return true;
}

function visit(value: object, depth: number, visitor: Visitor): boolean {
  if (depth > LIMITS.valueDepthMax) return false;
  const kind = kindOf(value);
  if (kind === "record") {
    visitor(value);
    return visitItems(Object.values(value), depth + 1, visitor);
  }
  if (kind === "array" || kind === "set") return visitItems(value as Iterable<unknown>, depth + 1, visitor);
  if (kind !== "map") return true;
  const map = value as Map<unknown, unknown>;
  return visitItems(map.keys(), depth + 1, visitor) && visitItems(map.values(), depth + 1, visitor);
}
