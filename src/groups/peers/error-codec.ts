import type { ByteReader, ByteWriter } from "../../wire/index.ts";

/** Maximum characters sent for each part of an error. A character takes at most three bytes in UTF-8. */
const CHARACTERS_MAX = { name: 100, message: 1_000, stack: 3_000 } as const;

/** Appends what a command threw, as text, for its caller on another node. */
export function writeError(writer: ByteWriter, cause: unknown): void {
  const { name, message } = partsOf(cause);
  writer.text(name.slice(0, CHARACTERS_MAX.name));
  writer.text(message.slice(0, CHARACTERS_MAX.message));
  writer.text(stackOf(cause).slice(0, CHARACTERS_MAX.stack));
}

/** A summary that is equal for two occurrences of the same error. */
export function errorSummary(cause: unknown): string {
  const { name, message } = partsOf(cause);
  return `${name}: ${message}`;
}

/** @throws DecodeError */
export function readError(reader: ByteReader): Error {
  const name = reader.text(3 * CHARACTERS_MAX.name);
  const error = new Error(reader.text(3 * CHARACTERS_MAX.message));
  const stack = reader.text(3 * CHARACTERS_MAX.stack);
  for (const [key, value] of Object.entries({ name, stack })) {
    Object.defineProperty(error, key, { value, configurable: true, writable: true });
  }
  return error;
}

/** Name and message as text. An error may have getters that throw, or that return anything. */
function partsOf(cause: unknown): { readonly name: string; readonly message: string } {
  try {
    if (typeof cause !== "object" || cause === null) return { name: "Error", message: String(cause) };
    const { name, message } = cause as Partial<Error>;
    return { name: String(name ?? "Error"), message: String(message ?? "") };
  } catch {
    return { name: "Error", message: "the thrown value cannot be read" };
  }
}

/** The stack is read only when it is sent, because V8 is slow to format it. */
function stackOf(cause: unknown): string {
  try {
    return cause instanceof Error ? String(cause.stack ?? "") : "";
  } catch {
    return "";
  }
}
