/**
 * Values as people type and read them. Plain JSON cannot express every value that a service stores, so `--typed` writes
 * the others as objects with one tag, such as `{"$bigint": "5"}`. What a command prints with `--typed`, another reads
 * back as the same value.
 */

import { wrongUsage } from "../terminal/index.ts";
import { hasInexactNumber, untagged } from "../typed-json/index.ts";

export const TYPED_OPTION = { type: "boolean", help: 'JSON with type tags, such as {"$bigint": "5"}' } as const;

/** Whether a value contains a bigint, bytes, a date, a map or a set. Plain JSON shows them as strings and arrays. */
export function needsTags(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return typeof value === "bigint";
  const isPlain = Array.isArray(value) || [Object.prototype, null].includes(Object.getPrototypeOf(value));
  return !isPlain || Object.values(value).some(needsTags);
}

/**
 * Reads a value that a user typed.
 *
 * @throws `CliFailure`, without the value, which may be a secret
 */
export function parseValue(what: string, text: string, isTyped: boolean): unknown {
  const json = text.trim();
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (error) {
    throw wrongUsage(`${what} is not valid JSON: ${adviceOnJson(json, error)}`);
  }
  if (hasInexactNumber(json)) {
    const fix = 'write it as a string, or pass `--typed` and write {"$bigint": "DIGITS"} or {"$number": "DIGITS"}';
    throw wrongUsage(`${what} contains a number that is too large or too precise for a JavaScript number: ${fix}`);
  }
  try {
    return isTyped ? untagged(value) : value;
  } catch {
    const tags = "$bigint, $number, $bytes, $date, $map, $set, $undefined and $object";
    throw wrongUsage(`${what} has an unknown type tag, or a tag with invalid content: the tags are ${tags}`);
  }
}

/** Takes only the position from the parser's message, which may quote the text. */
function adviceOnJson(text: string, error: unknown): string {
  if (text === "") return `it is empty; write an empty string as '""'`;
  if (/^'.*'$/s.test(text)) return `remove the single quotes around it; in cmd.exe, write "{\\"key\\": 1}"`;
  if (text.startsWith("@")) return "`@FILE` is not supported; pass the content of the file";
  const [, where, position] = /(in|after) JSON at position (\d+)(?: \(line.*\))?$/.exec(String(error)) ?? [];
  const at = `character ${Number(position) + 1}`;
  if (where === "after")
    return `more text follows the first value, at ${at}; pass one value, and put a string in double quotes`;
  const advice = `write a string as '"text"', and an object as '{"key": 1}'`;
  return where === undefined ? advice : `${advice} (the error is at ${at})`;
}
