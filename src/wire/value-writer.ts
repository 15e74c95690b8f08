import { Buffer } from "node:buffer";
import { mosaikError } from "../env/index.ts";
import { bytesOfView, kindOfView, type View } from "./buffer-view-codec.ts";
import { ByteWriter } from "./byte-writer.ts";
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
import { describe, describeUnsupported, isWellFormed, kindOf } from "./value-kinds.ts";

const INT64_MIN = -(2n ** 63n);
const INT64_END = 2n ** 63n;
const UINT64_END = 2n ** 64n;

const NO_BYTES = new ByteWriter(0);
let idle: ValueWriter | undefined;

/**
 * Appends plain data as MessagePack (see `messagePack`). It reads each part of the value once, so a getter cannot
 * return one value for the check and another for the output. It raises `writer.valueFormSeen` to the form that it
 * wrote.
 *
 * @param name - the name of the value in error messages
 * @throws `not-encodable`, with the path and type of the rejected part. The writer is then unchanged
 */
export function writeValue(writer: ByteWriter, value: unknown, name = "value"): void {
  const { length, valueFormSeen } = writer;
  const parts = takeIdle();
  try {
    parts.begin(writer).value(value, 0);
  } catch (cause) {
    writer.truncate(length).valueFormSeen = valueFormSeen;
    throw refusalOf(cause, value, name);
  } finally {
    parts.end();
    idle = parts;
  }
}

/** Writes `[name, input]` like `writeValue`, but without allocating the array. An undefined input is left out. */
export function writeNamed(writer: ByteWriter, name: string, input: unknown): void {
  const { length, valueFormSeen } = writer;
  const parts = takeIdle();
  try {
    parts.begin(writer).named(name, input);
  } catch (cause) {
    writer.truncate(length).valueFormSeen = valueFormSeen;
    throw refusalOf(cause, [name, input], "value");
  } finally {
    parts.end();
    idle = parts;
  }
}

/** Checks out the shared writer, because a getter in the value may write another value in the meantime. */
function takeIdle(): ValueWriter {
  const parts = idle ?? new ValueWriter(NO_BYTES);
  idle = undefined;
  return parts;
}

function refusalOf(cause: unknown, value: unknown, name: string): unknown {
  if (!(cause instanceof RefusedValue)) return cause;
  return mosaikError("not-encodable", cause.messageFor(name), {
    outcome: "not-applied",
    hidden: { rejected: [value] },
  });
}

class ValueWriter extends ValueBudget<ByteWriter> {
  value(value: unknown, depth: number): void {
    switch (typeof value) {
      case "string":
        this.#writeText(value);
        break;
      case "number":
        this.#writeNumber(value);
        break;
      case "boolean":
        this.bytes.u8(value ? TOKEN.true : TOKEN.false);
        break;
      case "undefined":
        this.#writeMarker(EXTENSION.undefined);
        break;
      case "bigint":
        this.#writeBigint(value);
        break;
      case "object":
        if (value === null) this.bytes.u8(TOKEN.null);
        else this.#writeObject(value, depth);
        break;
      default:
        throw new RefusedValue(`is ${describe(value)}`);
    }
  }

  named(name: string, input: unknown): void {
    const count = input === undefined ? 1 : 2;
    this.countItems(count, 0, MEMORY.array + count * MEMORY.place);
    this.bytes.u8(ARRAY.token + count);
    this.#writeText(name);
    if (input !== undefined) this.#writeItem(input, 0, "[1]");
  }

  #writeNumber(value: number): void {
    const writer = this.bytes;
    if (value >>> 0 === value && !Object.is(value, -0)) {
      if (value < 0x80) writer.u8(value);
      else if (value < 0x100) writer.u8(TOKEN.uint8).u8(value);
      else if (value < 0x10000) writer.u8(TOKEN.uint16).u16(value);
      else writer.u8(TOKEN.uint32).u32(value);
    } else if (value >> 0 === value && value < 0) {
      if (value >= -0x20) writer.u8(0x100 + value);
      else if (value >= -0x80) writer.u8(TOKEN.int8).u8(0x100 + value);
      else if (value >= -0x8000) writer.u8(TOKEN.int16).u16(0x10000 + value);
      else writer.u8(TOKEN.int32).u32(value >>> 0);
    } else {
      this.#writeFloat(value);
    }
  }

  #writeFloat(value: number): void {
    const writer = this.bytes.u8(TOKEN.float64);
    if (Number.isNaN(value)) {
      this.requireForm2("is NaN");
      writer.u64(NAN_BITS);
    } else {
      if (value === 0) this.requireForm2("is -0");
      writer.float64(value);
    }
  }

  #writeBigint(value: bigint): void {
    if (value < INT64_MIN || value >= UINT64_END) this.#writeLongBigint(value);
    else this.bytes.u8(value < INT64_END ? TOKEN.int64 : TOKEN.uint64).u64(BigInt.asUintN(64, value));
  }

  #writeLongBigint(value: bigint): void {
    this.requireForm2("is a bigint of more than 64 bits");
    const digits = (value < 0n ? -value : value).toString(16);
    const bytes = Buffer.from(digits.length % 2 === 0 ? digits : `0${digits}`, "hex");
    this.#writeMarker(EXTENSION.bigint, value < 0n ? 1 : 0);
    this.#writeBytes(bytes);
  }

  #writeObject(value: object, depth: number): void {
    const prototype: unknown = Object.getPrototypeOf(value);
    if (prototype === Object.prototype || prototype === null)
      this.#writeRecord(value as Record<string, unknown>, depth);
    else if (prototype === Array.prototype) this.#writeArray(value as unknown[], depth);
    else if (value instanceof Uint8Array) this.#writeByteArray(value);
    else if (prototype === Date.prototype) this.#writeDate(value as Date);
    else this.#writeOther(value, depth);
  }

  #writeOther(value: object, depth: number): void {
    switch (kindOf(value)) {
      case "bytes":
        this.#writeByteArray(value as Uint8Array);
        break;
      case "date":
        this.#writeDate(value as Date);
        break;
      case "map":
        this.#writeMap(value as Map<unknown, unknown>, depth);
        break;
      case "set":
        this.#writeSet(value as Set<unknown>, depth);
        break;
      case "view":
        this.#writeView(value as View);
        break;
      // Records and arrays of another realm.
      case "record":
        this.#writeRecord(value as Record<string, unknown>, depth);
        break;
      case "array":
        this.#writeArray(value as unknown[], depth);
        break;
      default:
        throw new RefusedValue(`is ${describeUnsupported(value)}`);
    }
  }

  #writeRecord(record: Record<string, unknown>, depth: number): void {
    const keys = Object.keys(record);
    const { length } = keys;
    this.countItems(2 * length, depth, MEMORY.record + length * (MEMORY.place + MEMORY.key));
    this.#writeLength(RECORD, length);
    let at = 0;
    try {
      for (; at < length; at += 1) {
        const key = keys[at] as string;
        this.#writeKey(key);
        this.value(record[key], depth + 1);
      }
    } catch (cause) {
      throw cause instanceof RefusedValue ? cause.addStep(fieldStep(keys[at] as string)) : cause;
    }
  }

  #writeKey(key: string): void {
    if (key === "__proto__") throw new RefusedValue("is not allowed because it could overwrite the prototype");
    if (key.charCodeAt(0) === BYTE_ORDER_MARK) this.requireForm2("has a name that starts with a byte order mark");
    this.#writeText(key);
  }

  #writeArray(array: unknown[], depth: number): void {
    const { length } = array;
    this.countItems(length, depth, MEMORY.array + length * MEMORY.place);
    this.#writeLength(ARRAY, length);
    let at = 0;
    try {
      for (; at < length; at += 1) {
        const item = array[at];
        if (item === undefined && !(at in array)) this.#writeHole();
        else this.value(item, depth + 1);
      }
    } catch (cause) {
      throw cause instanceof RefusedValue ? cause.addStep(`[${at}]`) : cause;
    }
  }

  #writeHole(): void {
    this.requireForm2("is a hole in an array");
    this.#writeMarker(EXTENSION.undefined, 1);
  }

  #writeMap(map: ReadonlyMap<unknown, unknown>, depth: number): void {
    // Copied, because a getter may modify the map after its length has been written.
    const entries = [...map];
    const places = 2 * entries.length;
    this.countItems(places, depth, MEMORY.table + places * MEMORY.tablePlace);
    this.#writeMarker(EXTENSION.map);
    this.#writeLength(ARRAY, places);
    const keys = this.beginKeys(entries.length);
    for (const [key, value] of entries) {
      this.#writeItem(key, depth, ".keys()");
      this.addKey(keys, key);
      this.#writeItem(value, depth, ".get(…)");
    }
  }

  #writeSet(set: ReadonlySet<unknown>, depth: number): void {
    const items = [...set];
    this.requireForm2("is an instance of Set");
    this.countItems(items.length, depth, MEMORY.table + items.length * MEMORY.tablePlace);
    this.#writeMarker(EXTENSION.set);
    this.#writeLength(ARRAY, items.length);
    const keys = this.beginKeys(items.length);
    for (const item of items) {
      this.#writeItem(item, depth, ".values()");
      this.addKey(keys, item);
    }
  }

  /** Writes a part of a container. `step` is its location in error messages. */
  #writeItem(item: unknown, depth: number, step: string): void {
    try {
      this.value(item, depth + 1);
    } catch (cause) {
      throw cause instanceof RefusedValue ? cause.addStep(step) : cause;
    }
  }

  #writeDate(date: Date): void {
    this.countMemory(MEMORY.date);
    const timeMs = date.getTime();
    const writer = this.bytes.u8(TOKEN.fixext8).u8(EXTENSION.date);
    if (Number.isNaN(timeMs)) {
      this.requireForm2("is an invalid date");
      writer.u64(NAN_BITS);
    } else {
      writer.float64(timeMs);
    }
  }

  #writeView(view: View): void {
    const kind = kindOfView(view);
    this.requireForm2(`is ${describe(view)}`);
    this.#writeMarker(EXTENSION.view, kind);
    this.#writeBytes(bytesOfView(view));
  }

  #writeByteArray(bytes: Uint8Array): void {
    if (this.bytes.valueForm === 3 && Buffer.isBuffer(bytes)) {
      this.#writeMarker(EXTENSION.view, BUFFER_VIEW);
      this.bytes.valueFormSeen = 3;
    }
    this.#writeBytes(bytes);
  }

  #writeBytes(bytes: Uint8Array): void {
    this.countMemory(MEMORY.bytes + bytes.length);
    this.#writeLength(BYTES, bytes.length);
    this.bytes.fixed(bytes);
  }

  #writeText(text: string): void {
    const writer = this.bytes;
    if (text.length <= SHORT_TEXT_LENGTH) {
      const start = writer.length;
      this.#writeLength(TEXT, text.length);
      if (writer.ascii(text)) return;
      writer.truncate(start);
    }
    if (isWellFormed(text)) this.#writeUtf8Text(text);
    else this.#writeText16(text);
  }

  #writeUtf8Text(text: string): void {
    const length = Buffer.byteLength(text);
    if (text.charCodeAt(0) === BYTE_ORDER_MARK) {
      this.#writeMarker(EXTENSION.text);
      this.#writeLength(BYTES, length);
    } else {
      this.#writeLength(TEXT, length);
    }
    this.bytes.utf8(text, length);
  }

  #writeText16(text: string): void {
    this.requireForm2("has an unpaired surrogate");
    this.#writeMarker(EXTENSION.text16);
    this.#writeBytes(Buffer.from(text, "utf16le"));
  }

  #writeMarker(type: number, byte = 0): void {
    this.bytes.u8(TOKEN.fixext1).u8(type).u8(byte);
  }

  #writeLength({ token, short, in1, in2, in4 }: LengthForms, length: number): void {
    const writer = this.bytes;
    if (length <= short) writer.u8(token + length);
    else if (length < 0x100 && in1 !== 0) writer.u8(in1).u8(length);
    else if (length < 0x10000) writer.u8(in2).u16(length);
    else writer.u8(in4).u32(length);
  }
}

/**
 * A path step in an error message. Only names that look like identifiers are shown, because other keys may be user
 * data, such as an address.
 */
function fieldStep(key: string): string {
  return /^[A-Za-z_$][\w$]{0,40}$/.test(key) ? `.${key}` : "[…]";
}
