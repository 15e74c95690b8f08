import { isDeepStrictEqual } from "node:util";
import type { Schema } from "../wire/index.ts";

/**
 * Whether two options have the same content. A reloaded module creates new functions and schemas, so these are compared
 * by content:
 *
 * - functions by their text, without the names of variables, because each bundle renames these;
 * - schemas by their vendor and JSON Schema (Standard JSON Schema), or else by the text of their `validate`.
 *
 * The text of a function does not show the variables that it captures. A ticket validator decides who is admitted, so
 * it equals only itself.
 */
export function haveSameContent(one: unknown, two: unknown): boolean {
  return Object.is(one, two) || isDeepStrictEqual(said(one), said(two));
}

function said(value: unknown): unknown {
  if (typeof value === "function" && !("~standard" in value)) return textOf(value);
  if (Array.isArray(value)) return value.map(said);
  if ((typeof value !== "object" && typeof value !== "function") || value === null) return value;
  if ("~standard" in value) return saidBySchema(value as Schema<unknown>);
  if ("validate" in value && "class" in value) return value;
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return Object.fromEntries(fields.map(([name, field]) => [name, said(field)]));
}

/** JSON Schema comes first, because a library may give all its schemas the same `validate`. */
function saidBySchema({ "~standard": standard }: Schema<unknown>): unknown {
  const { vendor, validate } = standard;
  const converter: unknown = Reflect.get(standard, "jsonSchema");
  if (typeof converter !== "object" || converter === null) return [vendor, textOf(validate)];
  try {
    const { input } = converter as { input(options: { readonly target: string }): unknown };
    return [vendor, JSON.stringify(input({ target: "draft-2020-12" }))];
  } catch (cause) {
    // JSON Schema cannot express every schema, for example dates.
    return [vendor, cause instanceof Error ? cause.message : ""];
  }
}

/** Matches strings, comments, property names, other names, and white space. */
const TOKENS =
  /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`(?:[^`\\]|\\.)*`|\/\/[^\n]*|\/\*.*?\*\/|(?<!\.)\.\s*[A-Za-z_$][\w$]*|[A-Za-z_$][\w$]*|\s+/gs;
/** Bundlers rename variables to names of at most this length. */
const RENAMED_LENGTH_MAX = 3;

function textOf(code: object): string {
  const places = new Map<string, string>();
  const text = Function.prototype.toString.call(code);
  return text.replace(TOKENS, (token) => {
    if (/^(\/[/*]|\s)/.test(token)) return " ";
    if (!/^[\w$]/.test(token) || token.length > RENAMED_LENGTH_MAX) return token;
    const place = places.get(token) ?? `#${places.size}`;
    places.set(token, place);
    return place;
  });
}
