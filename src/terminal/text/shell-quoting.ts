import { oneLine } from "./output.ts";

/** Quotes a text as one shell word. Undefined if it would be altered or parsed as an option. */
export function shellWord(text: string): string | undefined {
  // A backslash may stand for a control character.
  if (text.startsWith("-") || text.includes("\\") || oneLine(text) !== text) return undefined;
  return /^[\w./:@%+,-]+$/.test(text) ? text : shellQuoted(text);
}

/** The options that have a value, each with a space before it. */
export function shellOptions(values: Readonly<Record<string, string | undefined>>): string {
  const given = Object.entries(values).filter(([, value]) => value !== undefined);
  return given.map(([name, value = ""]) => ` --${name} ${shellWord(value) ?? "VALUE"}`).join("");
}

export function shellQuoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
