/** The version of all documents that `--json` prints. Fields are added to a version, and never change. */
const VERSION = 1;

/** Prints a command's result as text or JSON. */
export class Output {
  readonly isJson: boolean;
  readonly #streams: { readonly stdout: TextWriter; readonly stderr: TextWriter };

  constructor(isJson: boolean, streams: { readonly stdout: TextWriter; readonly stderr: TextWriter }) {
    this.isJson = isJson;
    this.#streams = streams;
  }

  /** Prints one document: with `--json` itself, else its text. */
  print(document: object, text: string): void {
    this.line(this.isJson ? jsonText({ version: VERSION, ...document }) : plainText(text));
  }

  /** Prints a line to stdout as it is. The caller has removed control characters, by `jsonText` or `plainText`. */
  line(text: string): void {
    this.#streams.stdout.write(`${text}\n`);
  }

  /** Prints a note to stderr on a single line, so that text from a peer cannot pose as our own output. */
  note(text: string): void {
    this.#streams.stderr.write(`${oneLine(text)}\n`);
  }
}

export interface TextWriter {
  write(text: string): unknown;
}

/** Characters that change what a terminal shows: all control characters but the line end, and marks of direction. */
const CONTROL = /[^\P{Cc}\n]|[\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;

/** Shows control characters as `\u001b`, so that texts of peers and users cannot steer a terminal. */
export function plainText(text: string): string {
  return text.replace(CONTROL, escaped);
}

/** As `plainText`, and shows line ends as `\n`. So a text keeps its place in a line or a table. */
export function oneLine(text: string): string {
  return plainText(text).replaceAll("\n", "\\n");
}

/**
 * JSON on one line. Control characters that JSON allows are escaped as well, so the value stays the same.
 *
 * Values of a network may hold more than JSON knows: bytes become base64, a large integer its digits, and a map the list
 * of its entries.
 */
export function jsonText(value: unknown): string {
  return plainText(JSON.stringify(value, asJson) ?? "null");
}

function asJson(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (value instanceof Map || value instanceof Set) return [...value];
  if (value instanceof ArrayBuffer) return Buffer.from(value).toString("base64");
  if (ArrayBuffer.isView(value))
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64");
  return value;
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
