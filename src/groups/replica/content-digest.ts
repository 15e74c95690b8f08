// A digest of plain data that ignores the order of an object's keys. It is the sum of one hash for each value, which
// covers the value and its path. The log stores these digests, so a change to any result needs a new format in
// `log/digest-record.ts`.
import { createHash } from "node:crypto";
import { itemsOf } from "../machine/plain/plain-chunks.ts";
import { kindOf } from "../machine/plain/plain-kinds.ts";

/** Work that can pause after each small step. */
export type Steps<Result> = Generator<void, Result, void>;

export const VALUES_PER_STEP = 64;
/** Node hashes a longer text faster than a loop does. */
const SHORT_TEXT_MAX = 512;
/** Only containers below this depth are checked for a cycle, because every cycle reaches it. */
const UNCHECKED_DEPTH = 32;
const TAG = { number: 1, text: 2, bigint: 3, constant: 4, date: 5, bytes: 6, record: 7, array: 8, map: 9, set: 10 };

/** A container whose items are being read. */
interface Level {
  readonly container: object;
  readonly path: number;
  /** Pairs of a name or an index, and a value. */
  readonly items: Iterator<readonly [unknown, unknown]>;
}

/**
 * Computes the 32-bit digest of a value. A property that is `undefined` counts as missing.
 *
 * @param isOmitted - selects properties of the root that do not count
 * @throws TypeError if the value is not plain data, or has a cycle
 */
export function* contentDigest(root: unknown, isOmitted?: (key: string) => boolean): Steps<number> {
  const levels: Level[] = [];
  const deep = new Set<object>();
  let sum = root === undefined ? 0 : visit(root, 0, levels);
  for (let count = 1; levels.length > 0; count++) {
    const depth = levels.length;
    const { container, path, items } = levels[depth - 1] as Level;
    const next = items.next();
    if (next.done === true) {
      levels.pop();
      if (depth > UNCHECKED_DEPTH) deep.delete(container);
    } else if (next.value[1] !== undefined) {
      const [key, value] = next.value;
      if (depth === 1 && typeof key === "string" && isOmitted?.(key) === true) continue;
      sum = (sum + visit(value, typeof key === "string" ? mixText(path, key) : mix(path, key as number), levels)) | 0;
      if (levels.length > Math.max(depth, UNCHECKED_DEPTH)) {
        if (deep.has(value as object)) throw new TypeError("the state has a circular reference");
        deep.add(value as object);
      }
      if (isLarge(value)) yield;
    }
    if (count % VALUES_PER_STEP === 0) yield;
  }
  yield;
  return sum >>> 0;
}

export function digestOfText(text: string): number {
  return mixText(0, text) >>> 0;
}

/** Returns the hash of a value without its items, and adds a container to `levels`. */
function visit(value: unknown, path: number, levels: Level[]): number {
  if (typeof value === "number") return mixNumber(mix(path, TAG.number), value);
  if (typeof value === "string") return mixText(mix(path, TAG.text), value);
  if (typeof value === "bigint") return mixText(mix(path, TAG.bigint), value.toString(16));
  if (typeof value === "boolean" || value === null) return mixText(mix(path, TAG.constant), String(value));
  const kind = typeof value === "object" ? kindOf(value) : undefined;
  if (kind === undefined) throw new TypeError("the state is not plain data");
  if (kind === "date") return mixNumber(mix(path, TAG.date), (value as Date).getTime());
  if (kind === "typed" || kind === "buffer") {
    const view = ArrayBuffer.isView(value) ? value : new DataView(value as ArrayBuffer);
    return mixLong(mix(path, TAG.bytes), view as DataView);
  }
  const container = value as unknown[] & Map<unknown, unknown>;
  const isTable = kind === "map" || kind === "set";
  const own = mix(path, TAG[kind]);
  levels.push({ container, path: own, items: isTable ? numbered(container, kind) : itemsOf(container, kind) });
  return kind === "record" ? own : mix(own, isTable ? container.size : container.length);
}

/** The keys and values of a map, or the items of a set, in their order. */
function* numbered(table: Map<unknown, unknown>, kind: "map" | "set"): Generator<readonly [number, unknown]> {
  let at = 0;
  for (const [key, value] of table.entries()) {
    yield [at++, key];
    if (kind === "map") yield [at++, value];
  }
}

function isLarge(value: unknown): boolean {
  return typeof value === "string" ? value.length > SHORT_TEXT_MAX : ArrayBuffer.isView(value);
}

/** Each bit of the word affects every bit of the result, so two changes are unlikely to cancel out in the sum. */
function mix(hash: number, word: number): number {
  let mixed = Math.imul((hash + 0x9e3779b9) ^ word, 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}

const float = new DataView(new ArrayBuffer(8));

function mixNumber(hash: number, value: number): number {
  if (Number.isNaN(value)) return hash;
  float.setFloat64(0, value + 0);
  return mix(mix(hash, float.getInt32(0)), float.getInt32(4));
}

function mixText(hash: number, text: string): number {
  if (text.length > SHORT_TEXT_MAX) return mixLong(hash, text);
  let mixed = hash;
  for (let at = 0; at < text.length; at++) mixed = mix(mixed, text.charCodeAt(at));
  return mix(mixed, text.length);
}

function mixLong(hash: number, data: string | DataView): number {
  return mix(hash, createHash("sha256").update(data).digest().readInt32LE());
}
