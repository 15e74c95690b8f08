/** Moves to the start of the line and clears it. */
const CLEAR_LINE = "\r\u001b[K";
/** The version of all documents that `--json` prints. Fields are added to a version, and never change. */
const VERSION = 1;

/** Prints a command's result as text or JSON. */
export class Output {
  readonly isJson: boolean;
  readonly #streams: { readonly stdout: TextWriter; readonly stderr: TextWriter };
  #showsProgress = false;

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
    this.progress("");
    this.#streams.stderr.write(`${oneLine(text)}\n`);
  }

  /** Shows a line that replaces the previous one, if stderr is a terminal. An empty text removes it. */
  progress(text: string): void {
    const { stderr } = this.#streams;
    if (stderr.isTTY !== true || (text === "" && !this.#showsProgress)) return;
    this.#showsProgress = text !== "";
    stderr.write(`${CLEAR_LINE}${oneLine(text)}`);
  }

  /**
   * Waits while a slow reader is behind. A command that prints without end calls it between lines, because unread
   * output stays in memory.
   *
   * @throws the reason of `signal`
   */
  async drained(signal: AbortSignal): Promise<void> {
    for (const stream of [this.#streams.stdout, this.#streams.stderr]) {
      if (stream.writableNeedDrain !== true || signal.aborted) continue;
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          for (const event of ["drain", "close"]) stream.off?.(event, wake);
          signal.removeEventListener("abort", wake);
          resolve();
        };
        for (const event of ["drain", "close"]) stream.on?.(event, wake);
        signal.addEventListener("abort", wake);
      });
    }
    signal.throwIfAborted();
  }
}

export interface TextWriter {
  write(text: string): unknown;
  readonly isTTY?: boolean;
  readonly writableNeedDrain?: boolean;
  on?(event: string, listener: () => void): unknown;
  off?(event: string, listener: () => void): unknown;
}

/**
 * Characters that change what a terminal shows: all control characters but the line end, marks of direction, and the
 * invisible byte order mark.
 */
const CONTROL = /[^\P{Cc}\n]|[\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ufeff]/gu;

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
 * Values of a network may hold more than JSON knows: bytes become base64, a bigint, `NaN` and `Infinity` become
 * strings, and a map becomes the list of its entries. See `tagged` for a form that keeps the types.
 */
export function jsonText(value: unknown): string {
  let hasMinusZero = false;
  const stringify = (minusZero: string): string =>
    JSON.stringify(value, function (this: Record<string, unknown>, key, inner: unknown) {
      // `inner` has been through `toJSON`, which a `Buffer` has.
      if (!Object.is(inner, -0)) return asJson(ArrayBuffer.isView(this[key]) ? this[key] : inner);
      hasMinusZero = true;
      return minusZero;
    }) ?? "null";
  const text = stringify("");
  if (!hasMinusZero) return plainText(text);
  // `JSON.stringify` drops the sign of -0, so it gets a placeholder that the text does not contain.
  const taken = new Set(text.match(/zero\d+/g));
  let number = 0;
  while (taken.has(`zero${number}`)) number++;
  return plainText(stringify(`zero${number}`).replaceAll(`"zero${number}"`, "-0"));
}

function asJson(value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (typeof value === "number" && !Number.isFinite(value)) return String(value);
  if (value instanceof Map || value instanceof Set) return [...value];
  if (value instanceof ArrayBuffer) return Buffer.from(value).toString("base64");
  if (ArrayBuffer.isView(value))
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64");
  return value;
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
