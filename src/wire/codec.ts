import { Buffer } from "node:buffer";
import { badOption, checkName } from "../env/index.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { BUFFER_VIEW, EXTENSION, TOKEN, type ValueForm } from "./messagepack-tokens.ts";
import { readValue } from "./value-reader.ts";
import { writeValue } from "./value-writer.ts";

/** Encodes values to bytes and back. Equal values that were built in the same way encode to the same bytes. */
export interface Codec<Value> {
  /** Peers compare codec names, so two codecs with the same name must use the same format. */
  readonly name: string;
  /**
   * Encodes a value. It must return the same bytes for equal values that were built in the same way.
   *
   * @throws any error for a value that it cannot encode. The user's call fails with this error
   */
  encode(value: Value): Uint8Array;
  /**
   * Decodes a value. The bytes come from other nodes, so validate them before you return the value.
   *
   * @throws DecodeError, or any other error, for bytes that it cannot decode. In a stream, the link to the peer that
   * sent them closes. In a group, the command fails for its caller
   */
  decode(bytes: Uint8Array): Value;
}

/** A codec that writes values into a larger message, so that a value needs no separate buffer. */
export interface InlineCodec<T> {
  readonly name: string;
  /**
   * Appends the value.
   *
   * @throws as `Codec.encode`. The writer is then unchanged
   */
  write(writer: ByteWriter, value: T): void;
  /**
   * Reads a value of `bytes` bytes.
   *
   * @throws as `Codec.decode`
   */
  read(reader: ByteReader, bytes: number): T;
}

/**
 * The default codec: MessagePack for plain data. A decoded value is an equal copy of the encoded one. It supports:
 *
 * - null, `undefined` (in fields, in items and at the top level), booleans, strings, numbers and bigints of any size;
 * - arrays, plain objects, `Map`, `Set`, `Date`, `Uint8Array` and the other typed arrays, `ArrayBuffer` and `DataView`,
 *   including those from another realm;
 * - nesting up to `LIMITS.valueDepthMax` (512) levels. A value with many items may use at most
 *   `LIMITS.valueMemoryBytesMax` (64 MiB) of memory.
 *
 * Everything else is rejected: functions, symbols, class instances, cycles and the key `__proto__`. There are two
 * exceptions: below form 3, a `Buffer` is decoded as a `Uint8Array`, and an object without a prototype always as a plain
 * object. Only own, enumerable, string-keyed properties are encoded.
 *
 * `encode` and `decode` accept only form 1, which lacks some of these values. `encodeMessagePack`, `decodeMessagePack`
 * and `ByteWriter.valueForm` also accept form 2 (see `ValueForm`).
 *
 * The encoding is deterministic, except for key order. Keys keep their insertion order, with integer-like keys first,
 * as everywhere in JavaScript.
 *
 * @throws encode: `not-encodable`, with the value in `details.rejected`; decode: `DecodeError`
 */
export const messagePack: Codec<unknown> = {
  name: "msgpack/1",
  encode: (value) => encodeMessagePack(value, 1).bytes,
  decode: (bytes) => decodeMessagePack(bytes, 1),
};

/**
 * Initial size of the shared writer. Values below half of this size are copied out of its buffer, and larger ones take
 * the buffer over.
 */
const WRITER_BYTES = 8 * 1024;
let idle: ByteWriter | undefined;

/**
 * Encodes a value as `messagePack.encode` does, in the lowest form that the value has.
 *
 * @param formMax - the highest form that all readers accept
 * @param name - the name of the value in error messages, such as `state.orders[3].buyer is an instance of Buyer`
 * @throws `not-encodable`, also for a value that needs a higher form than `formMax`
 */
export function encodeMessagePack(
  value: unknown,
  formMax: ValueForm,
  name?: string,
): { bytes: Uint8Array; form: ValueForm } {
  return written(value, formMax, name, (writer) => {
    const form = writer.valueFormSeen;
    return { bytes: writer.finish(), form };
  });
}

/**
 * Like `encodeMessagePack`, but returns a string with one character per byte. Small strings are much cheaper than small
 * byte arrays.
 */
export function encodeMessagePackText(value: unknown, formMax: ValueForm, name?: string): string {
  return written(value, formMax, name, (writer) => writer.finishLatin1());
}

/**
 * Like `encodeMessagePack`, but short results share a pooled buffer, which is much cheaper. Use it for bytes that are
 * soon dropped.
 */
export function encodeMessagePackPooled(value: unknown, formMax: ValueForm, name?: string): Uint8Array {
  return written(value, formMax, name, (writer) => writer.finishPooled());
}

/** @param take - takes the bytes out of the writer */
function written<T>(value: unknown, formMax: ValueForm, name: string | undefined, take: (writer: ByteWriter) => T): T {
  // A getter in the value may call this function again, so the shared writer is checked out meanwhile.
  const writer = idle ?? new ByteWriter(WRITER_BYTES);
  idle = undefined;
  writer.valueForm = formMax;
  try {
    writeValue(writer, value, name);
    return take(writer);
  } finally {
    idle = writer;
  }
}

/**
 * Decodes a value as `messagePack.decode` does.
 *
 * @param formMax - the highest form that these bytes may have
 * @throws DecodeError, also for a higher form
 */
export function decodeMessagePack(bytes: Uint8Array, formMax: ValueForm): unknown {
  return readLastValue(new ByteReader(bytes), formMax);
}

/**
 * Shared by all short texts, because allocating their bytes would add a quarter to the time. Decoded values keep no
 * view of it.
 */
const textBytes = Buffer.alloc(4 * 1024);
const textReader = new ByteReader(textBytes);

/** Like `decodeMessagePack`, for a string with one character per byte. */
export function decodeMessagePackText(text: string, formMax: ValueForm): unknown {
  // At the end of the buffer, a truncated value cannot continue in the bytes of an earlier one.
  const start = textBytes.length - text.length;
  if (start < 0) return decodeMessagePack(Buffer.from(text, "latin1"), formMax);
  textBytes.write(text, start, "latin1");
  return readLastValue(textReader.seek(start), formMax);
}

/** Converts a text of `encodeMessagePackText` from form 3 to form 2. Returns any other text unchanged. */
export function withoutBufferMarkers(text: string): string {
  if (!text.includes(BUFFER_MARKER)) return text;
  try {
    return encodeMessagePackText(decodeMessagePackText(text, 3), 2);
  } catch {
    // A custom codec has written it.
    return text;
  }
}

const BUFFER_MARKER = String.fromCharCode(TOKEN.fixext1, EXTENSION.view, BUFFER_VIEW);

function readLastValue(reader: ByteReader, formMax: ValueForm): unknown {
  reader.valueForm = formMax;
  const value = readValue(reader);
  reader.end();
  return value;
}

/** Returns the codec for use within a message. */
export function inlineCodec<T>(codec: Codec<T>): InlineCodec<T> {
  if (codec === (messagePack as Codec<unknown>)) return inlineMessagePack as InlineCodec<T>;
  return {
    name: codec.name,
    write: (writer, value) => void writer.fixed(codec.encode(value)),
    // The user's codec may return a view of these bytes, so they must not be shared with other values.
    read: (reader, bytes) => codec.decode(reader.ownedBytes(bytes)),
  };
}

/** `messagePack` for use within a message. */
export const inlineMessagePack: InlineCodec<unknown> = {
  name: messagePack.name,
  write: (writer, value) => writeValue(writer, value),
  read(reader, bytes) {
    const end = reader.position + bytes;
    const value = readValue(reader);
    reader.endAt(end);
    return value;
  },
};

/**
 * Checks the type of a codec that a user passed as an option.
 *
 * @throws `bad-option`
 */
export function checkCodec(option: string, codec: Codec<unknown> | Codec<never>): void {
  if (typeof codec !== "object" || codec === null)
    throw badOption(option, "must be a codec: an object with `name`, `encode` and `decode`");
  checkName(`${option}.name`, codec.name);
  if (typeof codec.encode !== "function") throw badOption(`${option}.encode`, "must be a function");
  if (typeof codec.decode !== "function") throw badOption(`${option}.decode`, "must be a function");
}
