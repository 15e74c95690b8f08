import { Buffer } from "node:buffer";
import { type View, viewOfBytes } from "./buffer-view-codec.ts";
import { ByteReader, DecodeError } from "./byte-reader.ts";
import {
  ARRAY,
  BUFFER_VIEW,
  BYTE_ORDER_MARK,
  BYTES,
  EXTENSION,
  type LengthForms,
  NAN_BITS,
  RECORD,
  SHORT_TEXT_LENGTH,
  TEXT,
  TOKEN,
} from "./messagepack-tokens.ts";
import { MEMORY, RefusedValue, ValueBudget } from "./value-budget.ts";
import { isWellFormed } from "./value-kinds.ts";

const DATE_MS_MAX = 8.64e15;
const INT64_END = 2n ** 63n;
const UINT64_END = 2n ** 64n;
/** Stands for a hole: an index of an array that was never set, not even to `undefined`. */
const HOLE = Symbol("hole");

/**
 * Caches recently read keys and names by a hash of their length and first byte, because the same few keys recur. A hit
 * takes half the time of creating a string, and V8 sets a field faster if it has seen the same string as a key before.
 */
const KEYS_MAX = 256;
const recentKeys: (string | undefined)[] = new Array(KEYS_MAX).fill(undefined);

/**
 * Decodes and validates one value. It accepts only encodings that `messagePack` writes, in their shortest form. It
 * checks each length against the remaining bytes, and depth, items and memory against `ValueBudget`. An array is
 * allocated at its full length, which is at most the number of remaining bytes. One irregularity is accepted: if a key
 * occurs twice, every replica uses the last one. `messagePack` never writes a key twice.
 *
 * Byte strings are copies or belong to the reader (`ByteReader.ownedBytes`). The caller reads or rejects the bytes
 * after the value. If the value needs form 2, `reader.valueFormSeen` is 2 afterwards.
 */
export function readValue(reader: ByteReader): unknown {
  try {
    return parts.begin(reader).item(0);
  } catch (cause) {
    throw refusalOf(cause);
  } finally {
    parts.end();
  }
}

/**
 * Reads `[name]` or `[name, input]` like `readValue`, but without allocating the array. Recently read names are reused.
 */
export function readNamed(reader: ByteReader): { readonly name: string; readonly input: unknown } {
  try {
    return parts.begin(reader).named();
  } catch (cause) {
    throw refusalOf(cause);
  } finally {
    parts.end();
  }
}

/** Reads the rest of `[name, input]` after the caller has skipped the name. The limits are those of the whole array. */
export function readNamedInput(reader: ByteReader): unknown {
  // An integer of one byte cannot reach a limit, and counting would take longer than reading it.
  if (reader.peek() < 0x80) return reader.u8();
  try {
    parts.begin(reader).countItems(2, 0, MEMORY.array + 2 * MEMORY.place);
    return parts.item(1);
  } catch (cause) {
    throw refusalOf(cause);
  } finally {
    parts.end();
  }
}

/** The estimated memory of the value that `readValue` has just read, in bytes. See `MEMORY` for what is counted. */
export function memoryOfLastValue(): number {
  return parts.memory;
}

function refusalOf(cause: unknown): unknown {
  return cause instanceof RefusedValue ? new DecodeError(cause.messageFor("a value")) : cause;
}

class ValueReader extends ValueBudget<ByteReader> {
  /** Reads a value that cannot be a hole. */
  item(depth: number): unknown {
    const value = this.#readValue(depth);
    if (value === HOLE) throw new DecodeError("an array hole appears outside an array");
    return value;
  }

  named(): { readonly name: string; readonly input: unknown } {
    const count = this.#readLength(ARRAY, this.bytes.u8());
    if (count < 1 || count > 2) throw new DecodeError("neither [name] nor [name, input]");
    this.#enterContainer(count, 0, MEMORY.array + count * MEMORY.place);
    // Higher tokens are long texts, marked texts, and values that are not texts.
    const name = this.bytes.peek() <= TEXT.token + TEXT.short ? this.#readCachedText() : this.item(1);
    if (typeof name !== "string") throw new DecodeError("the name in [name, input] is not a string");
    return { name, input: count === 2 ? this.item(1) : undefined };
  }

  /** Reads a value or `HOLE`. */
  #readValue(depth: number): unknown {
    const token = this.bytes.u8();
    if (token < 0x80) return token;
    if (token >= 0xe0) return token - 0x100;
    if (token < 0x90) return this.#readRecord(token - 0x80, depth);
    if (token < 0xa0) return this.#readArray(token - 0x90, depth);
    if (token < 0xc0) return this.#readText(token - 0xa0);
    return this.#readMultiByteValue(token, depth);
  }

  #readMultiByteValue(token: number, depth: number): unknown {
    switch (token) {
      case TEXT.in1:
      case TEXT.in2:
      case TEXT.in4:
        return this.#readText(this.#readLength(TEXT, token));
      case BYTES.in1:
      case BYTES.in2:
      case BYTES.in4:
        return this.#readBytes(this.#readLength(BYTES, token));
      case ARRAY.in2:
      case ARRAY.in4:
        return this.#readArray(this.#readLength(ARRAY, token), depth);
      case RECORD.in2:
      case RECORD.in4:
        return this.#readRecord(this.#readLength(RECORD, token), depth);
      case TOKEN.fixext1:
        return this.#readMarked(depth);
      case TOKEN.fixext8:
        return this.#readDate();
      default:
        return this.#readScalar(token);
    }
  }

  #readScalar(token: number): unknown {
    const reader = this.bytes;
    switch (token) {
      case TOKEN.null:
        return null;
      case TOKEN.false:
        return false;
      case TOKEN.true:
        return true;
      case TOKEN.uint8:
        return within(reader.u8(), 0x80, 0xff);
      case TOKEN.uint16:
        return within(reader.u16(), 0x100, 0xffff);
      case TOKEN.uint32:
        return within(reader.u32(), 0x10000, 0xffffffff);
      case TOKEN.int8:
        return within(reader.u8() - 0x100, -0x80, -0x21);
      case TOKEN.int16:
        return within(reader.u16() - 0x10000, -0x8000, -0x81);
      case TOKEN.int32:
        return within(reader.u32() - 0x100000000, -0x80000000, -0x8001);
      case TOKEN.float64:
        return this.#readFloat();
      case TOKEN.int64:
      case TOKEN.uint64:
        return this.#readBigint(token);
      default:
        throw new DecodeError(`unknown value type (${token})`);
    }
  }

  #readFloat(): number {
    const value = this.bytes.float64();
    if (Object.is(value, -0)) this.requireForm2("is -0");
    else if (Number.isNaN(value)) this.#checkNaN();
    else if (value >>> 0 === value || value >> 0 === value) throw notOnlyForm("a number");
    return value;
  }

  /** Checks the bits of the NaN that was read last. */
  #checkNaN(): void {
    const { source, position } = this.bytes;
    if (new ByteReader(source, position - 8).u64() !== NAN_BITS) throw notOnlyForm("NaN");
    this.requireForm2("is NaN");
  }

  #readBigint(token: number): bigint {
    const value = this.bytes.u64();
    if (token === TOKEN.int64) return BigInt.asIntN(64, value);
    if (value < INT64_END) throw notOnlyForm("a bigint");
    return value;
  }

  #readDate(): Date {
    if (this.bytes.u8() !== EXTENSION.date) throw new DecodeError("unknown extension type");
    this.countMemory(MEMORY.date);
    const timeMs = this.bytes.float64();
    if (Number.isNaN(timeMs)) this.#checkNaN();
    else if (!Number.isInteger(timeMs) || Math.abs(timeMs) > DATE_MS_MAX || Object.is(timeMs, -0)) {
      throw new DecodeError("a date is out of range");
    }
    return new Date(timeMs);
  }

  /** Reads the value after a marker (`EXTENSION`). */
  #readMarked(depth: number): unknown {
    const type = this.bytes.u8();
    const byte = this.bytes.u8();
    if (type === EXTENSION.view && byte === BUFFER_VIEW && this.bytes.valueForm === 3) return this.#readBuffer();
    if (type === EXTENSION.view) return this.#readView(byte);
    if (type === EXTENSION.bigint && byte <= 1) return this.#readLongBigint(byte === 1);
    if (type === EXTENSION.undefined && byte === 1) return this.#readHole();
    if (byte !== 0) throw new DecodeError("unknown extension type");
    switch (type) {
      case EXTENSION.undefined:
        return undefined;
      case EXTENSION.map:
        return this.#readMap(depth);
      case EXTENSION.text:
        return this.#readMarkedText();
      case EXTENSION.text16:
        return this.#readText16();
      case EXTENSION.set:
        return this.#readSet(depth);
      default:
        throw new DecodeError("unknown extension type");
    }
  }

  #readHole(): typeof HOLE {
    this.requireForm2("has a hole in an array");
    return HOLE;
  }

  #readMap(depth: number): Map<unknown, unknown> {
    const places = this.#readLength(ARRAY, this.bytes.u8());
    this.#enterContainer(places, depth, MEMORY.table + places * MEMORY.tablePlace);
    if (places % 2 !== 0) throw new DecodeError("a map has a key without a value");
    const keys = this.beginKeys(places / 2);
    const map = new Map<unknown, unknown>();
    for (let left = places; left > 0; left -= 2) {
      const key = this.item(depth + 1);
      this.addKey(keys, key);
      map.set(key, this.item(depth + 1));
    }
    return map;
  }

  #readSet(depth: number): Set<unknown> {
    this.requireForm2("has a Set");
    const places = this.#readLength(ARRAY, this.bytes.u8());
    this.#enterContainer(places, depth, MEMORY.table + places * MEMORY.tablePlace);
    const keys = this.beginKeys(places);
    const set = new Set<unknown>();
    for (let left = places; left > 0; left -= 1) {
      const item = this.item(depth + 1);
      this.addKey(keys, item);
      set.add(item);
    }
    return set;
  }

  #readMarkedText(): string {
    const length = this.#readLength(BYTES, this.bytes.u8());
    const text = this.bytes.utf8(length);
    if (!hasMark(text)) throw new DecodeError("a string has an unnecessary extension marker");
    return text;
  }

  #readText16(): string {
    this.requireForm2("has an unpaired surrogate");
    const bytes = this.#readBytes(this.#readLength(BYTES, this.bytes.u8()));
    if (bytes.length % 2 !== 0) throw new DecodeError("a UTF-16 string has an odd number of bytes");
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("utf16le");
    if (isWellFormed(text)) throw new DecodeError("a string has an unnecessary extension marker");
    return text;
  }

  #readLongBigint(isNegative: boolean): bigint {
    this.requireForm2("has a bigint of more than 64 bits");
    const bytes = this.#readBytes(this.#readLength(BYTES, this.bytes.u8()));
    if (bytes[0] === 0 || bytes.length < 8) throw notOnlyForm("a bigint");
    const magnitude = BigInt(`0x${Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("hex")}`);
    if (magnitude < (isNegative ? INT64_END + 1n : UINT64_END)) throw notOnlyForm("a bigint");
    return isNegative ? -magnitude : magnitude;
  }

  #readBuffer(): Buffer {
    const bytes = this.bytes.fixed(this.#readLength(BYTES, this.bytes.u8()));
    this.countMemory(MEMORY.bytes + bytes.length);
    // `Buffer.from` would share Node's pool, or move a short array off the heap, which takes more time and memory.
    const buffer = Buffer.alloc(bytes.length);
    buffer.set(bytes);
    return buffer;
  }

  #readView(kind: number): View {
    this.requireForm2("has an ArrayBuffer, a typed array or a DataView");
    const length = this.#readLength(BYTES, this.bytes.u8());
    this.countMemory(MEMORY.bytes + length);
    const view = viewOfBytes(kind, this.bytes.fixed(length).slice());
    if (view === undefined) throw new DecodeError("a buffer has an invalid type, length or encoding");
    return view;
  }

  #readArray(count: number, depth: number): unknown[] {
    this.#enterContainer(count, depth, MEMORY.array + count * MEMORY.place);
    // Allocated at full length. V8 would grow an empty array to 17 slots for its first item.
    const array: unknown[] = new Array(count);
    for (let index = 0; index < count; index += 1) {
      const item = this.#readValue(depth + 1);
      if (item !== HOLE) array[index] = item;
    }
    return array;
  }

  #readRecord(count: number, depth: number): Record<string, unknown> {
    this.#enterContainer(count * 2, depth, MEMORY.record + count * (MEMORY.place + MEMORY.key));
    const record: Record<string, unknown> = {};
    let isTable = false;
    for (let index = 0; index < count; index += 1) {
      const key = this.#readKey();
      if (!isTable && isLoneNumber(key, count)) {
        isTable = true;
        keepAsTable(record);
      }
      record[key] = this.item(depth + 1);
    }
    return record;
  }

  #readKey(): string {
    const key = this.bytes.peek() === TOKEN.fixext1 ? this.#readMarkedKey() : this.#readCachedText();
    if (key === "__proto__") throw new DecodeError("the key `__proto__` is not allowed");
    return key;
  }

  #readMarkedKey(): string {
    this.requireForm2("has an unusual field name");
    this.bytes.u8();
    const type = this.bytes.u8();
    if (this.bytes.u8() !== 0) throw new DecodeError("unknown extension type");
    if (type === EXTENSION.text) return this.#readMarkedText();
    if (type === EXTENSION.text16) return this.#readText16();
    throw new DecodeError("a key is not a string");
  }

  #readCachedText(): string {
    const length = this.#readLength(TEXT, this.bytes.u8());
    const slot = (length * 31 + this.bytes.peek()) % KEYS_MAX;
    const recent = recentKeys[slot];
    if (recent?.length === length && this.bytes.skipAscii(recent)) return recent;
    const text = this.#readText(length);
    if (text.length === length && length <= SHORT_TEXT_LENGTH) recentKeys[slot] = text;
    return text;
  }

  /** Counts an array, record, map or set, whose items have at least one byte each. */
  #enterContainer(items: number, depth: number, memory: number): void {
    if (items > this.bytes.remaining) throw new DecodeError("the item count exceeds the remaining bytes");
    this.countItems(items, depth, memory);
  }

  #readBytes(length: number): Uint8Array {
    this.countMemory(MEMORY.bytes + length);
    return this.bytes.ownedBytes(length);
  }

  #readText(length: number): string {
    const ascii = length <= SHORT_TEXT_LENGTH ? this.bytes.ascii(length) : undefined;
    if (ascii !== undefined) return ascii;
    const text = this.bytes.utf8(length);
    if (hasMark(text)) throw new DecodeError("a string starts with a byte order mark but has no extension marker");
    return text;
  }

  /** Reads a length. `read` is the token before it, which contains a short length. */
  #readLength({ what, token, short, in1, in2, in4 }: LengthForms, read: number): number {
    if (read >= token && read <= token + short) return read - token;
    if (read === in1 && in1 !== 0) return within(this.bytes.u8(), short + 1, 0xff);
    if (read === in2) return within(this.bytes.u16(), in1 === 0 ? short + 1 : 0x100, 0xffff);
    if (read === in4) return within(this.bytes.u32(), 0x10000, 0xffffffff);
    throw new DecodeError(`expected ${what}, got a different type`);
  }
}

/** Rejects a number outside the range of its token, because it has a shorter encoding. */
function within(value: number, min: number, max: number): number {
  if (value < min || value > max) throw notOnlyForm("a number or length");
  return value;
}

function notOnlyForm(what: string): DecodeError {
  return new DecodeError(`${what} is not canonically encoded`);
}

function hasMark(text: string): boolean {
  return text.charCodeAt(0) === BYTE_ORDER_MARK;
}

/** V8 does not allocate slots for numbers with more digits. */
const LONE_NUMBER_DIGITS_MAX = 4;
/** A number so large that V8 switches the object's fields to a hash table. */
const FAR_NUMBER = 500_000_000;

/**
 * Returns whether a field's name is a number far above the number of fields. V8 stores such fields in an array with a
 * slot for each smaller number: 12 KB for `{ 1000: 1 }`, which a peer can send in 7 bytes.
 */
function isLoneNumber(key: string, fields: number): boolean {
  const first = key.charCodeAt(0);
  return first <= 0x39 && first >= 0x31 && key.length <= LONE_NUMBER_DIGITS_MAX && Number(key) > 64 + 4 * fields;
}

/** Makes V8 keep the object's number-like fields in a hash table, which takes memory only for fields that exist. */
function keepAsTable(record: Record<string, unknown>): void {
  if (Object.hasOwn(record, FAR_NUMBER)) return;
  record[FAR_NUMBER] = undefined;
  delete record[FAR_NUMBER];
}

const parts = new ValueReader(new ByteReader(new Uint8Array(0)));
