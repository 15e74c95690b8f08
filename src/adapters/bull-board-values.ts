import { inspect, types } from "node:util";
import { badOption } from "../env/index.ts";
import { tagged, taggedBuiltIn } from "../typed-json/index.ts";

// Bull Board sends and edits values as JSON. Other values appear as an object with one tag, such as
// `{ "$bigint": "5" }`, and are restored when a job is added, so that its "Duplicate" button does not change their
// type. A key that looks like a tag gets one more `$`.

const TAGGED_CLASSES = ["Date", "Uint8Array", "Map", "Set"] as const;

/** What each tag must hold, and a function that restores the value, or returns undefined for other content. */
const RESTORERS = new Map<string, readonly [string, (content: unknown) => unknown]>([
  ["$bigint", ["an integer in a string", (text) => (matches(text, /^-?\d+$/) ? BigInt(text) : undefined)]],
  [
    "$number",
    ['"NaN", "Infinity" or "-Infinity"', (text) => (matches(text, /^(NaN|-?Infinity)$/) ? Number(text) : undefined)],
  ],
  ["$date", ["an ISO 8601 date", dateOf]],
  [
    "$bytes",
    ["base64", (text) => (matches(text, /^[\w+/-]*={0,2}$/) ? new Uint8Array(Buffer.from(text, "base64")) : undefined)],
  ],
  [
    "$map",
    ["an array of pairs", (pairs) => (Array.isArray(pairs) && pairs.every(isPair) ? new Map(pairs) : undefined)],
  ],
  ["$set", ["an array", (items) => (Array.isArray(items) ? new Set(items) : undefined)]],
]);

function matches(text: unknown, pattern: RegExp): text is string {
  return typeof text === "string" && pattern.test(text);
}

function isPair(item: unknown): item is [unknown, unknown] {
  return Array.isArray(item) && item.length === 2;
}

function dateOf(text: unknown): Date | undefined {
  // JSON turns an invalid date into null.
  if (text === null) return new Date(Number.NaN);
  return matches(text, /^[+-]?\d{4,6}-\d\d/) && !Number.isNaN(Date.parse(text)) ? new Date(text) : undefined;
}

/** Renames the keys that are tags, apart from how many `$` they start with. */
function withTagsRenamed(value: unknown, rename: (key: string) => string): unknown {
  const isTagLike = (key: string): boolean => RESTORERS.has(key.replace(/^\$+/, "$"));
  if (typeof value !== "object" || value === null || !Object.keys(value).some(isTagLike)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [isTagLike(key) ? rename(key) : key, inner]));
}

/**
 * Unlike `tagged`, this leaves every other value to `JSON.stringify`, which also visits the contents of maps and sets.
 */
function tag(this: Record<string, unknown>, key: string, converted: unknown): unknown {
  // `converted` has been through `toJSON`, which dates and buffers have.
  const value = this[key];
  // `tagged` writes a very long bigint in hexadecimal, which `restore` rejects.
  if (typeof value === "bigint") return { $bigint: String(value) };
  if (typeof value === "number" && !Number.isFinite(value)) return tagged(value);
  if (typeof value !== "object" || value === null) return converted;
  const type = TAGGED_CLASSES.find((name) => types[`is${name}`](value));
  return type ? taggedBuiltIn(type, value, (inner) => inner) : withTagsRenamed(converted, (name) => `$${name}`);
}

function restore(_key: string, value: unknown): unknown {
  const [first, second] = typeof value === "object" && value !== null ? Object.entries(value) : [];
  const restorer = first !== undefined && second === undefined ? RESTORERS.get(first[0]) : undefined;
  if (first === undefined || restorer === undefined)
    return withTagsRenamed(value, (name) => name.replace(/^\$\$/, "$"));
  const [[name, content], [expected, restoreFrom]] = [first, restorer];
  const restored = restoreFrom(content);
  if (restored !== undefined) return restored;
  const got = inspect(content, { depth: 0, maxStringLength: 40, maxArrayLength: 5 });
  throw badOption(name, `must be ${expected}, got ${got}: for an ordinary key, write \`$${name}\``);
}

/** Never throws, because one job must not break the page of its queue. */
export function toBoardValue(value: unknown): unknown {
  try {
    return JSON.parse(JSON.stringify(value, tag) ?? "null");
  } catch {
    // A codec can return anything, even a cycle.
    return inspect(value);
  }
}

export function fromBoardValue(json: unknown): unknown {
  return json === undefined ? undefined : JSON.parse(JSON.stringify(json), restore);
}
