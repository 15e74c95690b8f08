/** An argument is text, but `7`, `"7"` and `7n` are three different keys. */
import type { Key } from "../index.ts";
import { type CliFailure, wrongUsage } from "../terminal/index.ts";
import { exactNumber } from "../typed-json/index.ts";

export const KEY_TYPE_OPTION = { type: "string", value: "TYPE", help: "KEY is a string, number or bigint" } as const;

/**
 * Every key that the text may mean, the string first. With `--key-type`, only the key of that type.
 *
 * @throws `CliFailure`
 */
export function possibleKeys(text: string, type: string | undefined): readonly Key[] {
  const number = Number.isFinite(Number(text)) && String(Number(text)) === text ? Number(text) : exactNumber(text);
  const keys: Key[] = [text];
  if (number !== undefined) keys.push(number === 0 ? 0 : number);
  if (/^-?\d+$/.test(text)) keys.push(BigInt(text));
  if (type === undefined) return keys;
  if (!["string", "number", "bigint"].includes(type))
    throw wrongUsage("`--key-type` must be `string`, `number` or `bigint`");
  const chosen = keys.filter((key) => typeof key === type);
  if (chosen.length === 0)
    throw wrongUsage(`KEY is not a valid ${type}: correct it, or pass a different \`--key-type\``);
  return chosen;
}

export function unclearKey(reason: string, keys: readonly Key[]): CliFailure {
  const flags = keys.map((key) => `\`--key-type ${typeof key}\``).join(" or ");
  return wrongUsage(`the type of KEY is unclear, because ${reason}: pass ${flags}`);
}

interface Keys {
  has(key: Key): boolean;
  keys(): Iterable<Key>;
}

/**
 * The key that `--key-type` selects, or else the one that exists.
 *
 * @throws `CliFailure` if several exist
 */
export function knownKey(map: Keys, text: string, type: string | undefined): Key | undefined {
  const possible = possibleKeys(text, type);
  if (type !== undefined) return possible[0];
  // `007` may mean 7, but only `--key-type` makes it so.
  const present = possible.filter((key) => String(key) === text && map.has(key));
  if (present.length > 1) throw unclearKey("the map has this key in several types", present);
  return present[0];
}

/**
 * The key that the service would use: the one that exists, or else the one with the type of all other keys.
 *
 * @param mayBeUsed - false if no node has opened the map
 * @throws `CliFailure` if the map does not settle it
 */
export function keyIn(map: Keys, text: string, type: string | undefined, mayBeUsed: boolean): Key {
  const known = knownKey(map, text, type);
  if (known !== undefined) return known;
  const possible = possibleKeys(text, type);
  const literal = possible.filter((key) => String(key) === text);
  const types = new Set<string>();
  for (const key of map.keys()) types.add(typeof key);
  if (possible.length === 1 && types.has("string")) return text;
  if (types.size === 0 && (!mayBeUsed || literal.length === 1)) return text;
  if (types.size === 0) throw unclearKey("the map is empty", possible);
  const matching = literal.find((key) => types.has(typeof key));
  if (types.size === 1 && matching !== undefined) return matching;
  throw unclearKey(`the map has keys of type ${[...types].join(" and ")}`, possible);
}
