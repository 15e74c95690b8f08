import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

export function recording<T>(version: string, name: string): T {
  return JSON.parse(readFileSync(join(import.meta.dirname, version, `${name}.json`), "utf8"), unpackBytes);
}

export function saverInto(folder: string): (name: string, value: object) => void {
  return (name, value) => writeFileSync(join(folder, `${name}.json`), `${JSON.stringify(value, packBytes, 2)}\n`);
}

export const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
export const fromHex = (digits: string): Uint8Array => Uint8Array.from(Buffer.from(digits, "hex"));

/** A replacer for `JSON.stringify` that stores bytes as gzip in Base64, because log segments are mostly zeros. */
function packBytes(_key: string, value: unknown): unknown {
  return value instanceof Uint8Array ? { gzip: gzipSync(value, { level: 9 }).toString("base64") } : value;
}

function unpackBytes(_key: string, value: { readonly gzip?: string } | null): unknown {
  return value?.gzip === undefined ? value : gunzipSync(Buffer.from(value.gzip, "base64"));
}

/** Lists each value of a JSON document as `path: description`. */
function leavesOf(value: unknown, describe: (leaf: unknown) => string, path = ""): string[] {
  if (typeof value !== "object" || value === null) return [`${path}: ${describe(value)}`];
  return Object.entries(value).flatMap(([key, inner]) =>
    leavesOf(inner, describe, Array.isArray(value) ? `${path}[]` : `${path}.${key}`),
  );
}

export function missingIn(document: unknown, recorded: unknown, describe: (leaf: unknown) => string): string[] {
  const present = new Set(leavesOf(document, describe));
  return leavesOf(recorded, describe).filter((leaf) => !present.has(leaf));
}

/** Drops the fields that were added after the recording. Arrays keep their order and their length. */
export function withoutAdditions(value: unknown, recorded: unknown): unknown {
  if (!(value instanceof Object && recorded instanceof Object)) return value;
  if (Array.isArray(value)) return value.map((item, at) => withoutAdditions(item, Reflect.get(recorded, at)));
  return Object.fromEntries(
    Object.entries(recorded).map(([key, inner]) => [key, withoutAdditions(Reflect.get(value, key), inner)]),
  );
}
