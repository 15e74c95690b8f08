// The building blocks of message tables. A field knows how to write and read one value, so a message that is made of
// fields needs no other code.
import { Buffer } from "node:buffer";
import { assert } from "../env/index.ts";
import { ID_BYTES, type UniqueId } from "../identity/index.ts";
import { type ByteReader, DecodeError } from "./byte-reader.ts";
import { type ByteWriter, cutText } from "./byte-writer.ts";

/** The encoding of one value. Limits are checked only when reading. */
export interface Field<T> {
  readonly layout: Layout;
  /** The length of the shortest encoding. A list uses it to reject a count that the message cannot hold. */
  readonly bytesMin: number;
  write(writer: ByteWriter, value: T): void;
  /** @throws DecodeError */
  read(reader: ByteReader): T;
}

/** Describes the bytes of a field. The fuzzer generates its inputs from this. */
export type Layout =
  | { readonly type: "byte" | "varint" | "bytes" | "text" | "rest"; readonly max: number }
  | { readonly type: "fixed"; readonly length: number }
  | { readonly type: "list"; readonly item: Field<unknown>; readonly max: number }
  | { readonly type: "optional" | "trailing"; readonly inner: Field<unknown> }
  | { readonly type: "record"; readonly fields: Fields }
  | { readonly type: "custom"; readonly name: string };

/** Named fields, in the order in which they are written. */
export type Fields = Readonly<Record<string, Field<unknown>>>;

export interface TrailingField<T> extends Field<T | undefined> {
  readonly layout: { readonly type: "trailing"; readonly inner: Field<unknown> };
}

export type ValueOf<F> = F extends Field<infer T> ? T : never;

/** The object that has these fields. Trailing fields are optional. */
export type RecordOf<S> = {
  readonly [K in keyof S as S[K] extends TrailingField<unknown> ? never : K]: ValueOf<S[K]>;
} & {
  readonly [K in keyof S as S[K] extends TrailingField<unknown> ? K : never]?: NonNullable<ValueOf<S[K]>>;
};

export const bool: Field<boolean> = {
  layout: { type: "byte", max: 1 },
  bytesMin: 1,
  write: (writer, value) => writer.bool(value),
  read: (reader) => reader.bool(),
};

export const u32: Field<number> = {
  layout: { type: "fixed", length: 4 },
  bytesMin: 4,
  write: (writer, value) => writer.u32(value),
  read: (reader) => reader.u32(),
};

/** An unsigned integer. */
export function varint(max: number = Number.MAX_SAFE_INTEGER): Field<number> {
  return {
    layout: { type: "varint", max },
    bytesMin: 1,
    write: (writer, value) => writer.varint(value),
    read: (reader) => reader.varint(max),
  };
}

export function id<T extends UniqueId = UniqueId>(): Field<T> {
  return {
    layout: { type: "fixed", length: ID_BYTES },
    bytesMin: ID_BYTES,
    write: (writer, value) => writer.id(value),
    read: (reader) => reader.id() as T,
  };
}

/** Exactly `length` bytes, which the value holds as hex digits. */
export function hex(length: number): Field<string> {
  return {
    layout: { type: "fixed", length },
    bytesMin: length,
    write: (writer, value) => writer.fixed(Buffer.from(value, "hex")),
    read: (reader) => Buffer.from(reader.fixed(length)).toString("hex"),
  };
}

/** A length and bytes. The decoded value is a copy. */
export function bytes(bytesMax: number): Field<Uint8Array> {
  return {
    layout: { type: "bytes", max: bytesMax },
    bytesMin: 1,
    write: (writer, value) => writer.bytes(value),
    read: (reader) => reader.bytesCopy(bytesMax),
  };
}

/** All bytes up to the end of the message, so no field can follow. The decoded value is a view of the payload. */
export function rest(bytesMax: number = Number.MAX_SAFE_INTEGER): Field<Uint8Array> {
  return {
    layout: { type: "rest", max: bytesMax },
    bytesMin: 0,
    write: (writer, value) => writer.fixed(value),
    read(reader) {
      if (reader.remaining > bytesMax) throw new DecodeError(`${reader.remaining} is above its limit of ${bytesMax}`);
      return reader.rest();
    },
  };
}

/** A length and UTF-8. */
export function text(bytesMax: number): Field<string> {
  return {
    layout: { type: "text", max: bytesMax },
    bytesMin: 1,
    write: (writer, value) => writer.text(value),
    read: (reader) => reader.text(bytesMax),
  };
}

/** Like `text`, but the sender truncates a longer text. */
export function truncatedText(bytesMax: number): Field<string> {
  return { ...text(bytesMax), write: (writer, value) => writer.text(cutText(value, bytesMax)) };
}

/** Replaces control characters with spaces when reading, for a text that ends up in errors and logs. */
export function oneLine(inner: Field<string>): Field<string> {
  return { ...inner, read: (reader) => inner.read(reader).replace(/\p{Cc}/gu, " ") };
}

/**
 * One byte with the position in `names`.
 *
 * @param onUnknown - returns the name that stands in for one of a later version, or throws a `DecodeError`
 */
export function oneOf<const T extends string>(names: readonly T[], onUnknown: () => NoInfer<T>): Field<T> {
  return {
    layout: { type: "byte", max: names.length - 1 },
    bytesMin: 1,
    write: (writer, name) => writer.u8(names.indexOf(name)),
    read: (reader) => names[reader.u8()] ?? onUnknown(),
  };
}

/** A count and that many items. */
export function list<T>(item: Field<T>, max: number): Field<readonly T[]> {
  return {
    layout: { type: "list", item, max },
    bytesMin: 1,
    write(writer, items) {
      writer.varint(items.length);
      for (const value of items) item.write(writer, value);
    },
    read(reader) {
      const items: T[] = [];
      for (let left = reader.count(max, item.bytesMin); left > 0; left--) items.push(item.read(reader));
      return items;
    },
  };
}

/** A boolean, followed by the value if it is defined. */
export function optional<T>(inner: Field<T>): Field<T | undefined> {
  return {
    layout: { type: "optional", inner },
    bytesMin: 1,
    write(writer, value) {
      writer.bool(value !== undefined);
      if (value !== undefined) inner.write(writer, value);
    },
    read: (reader) => (reader.bool() ? inner.read(reader) : undefined),
  };
}

/** A field that a later version appended, so the message may end before it. Only other trailing fields can follow. */
export function trailing<T>(inner: Field<T>): TrailingField<T> {
  return {
    layout: { type: "trailing", inner },
    bytesMin: 0,
    write(writer, value) {
      if (value !== undefined) inner.write(writer, value);
    },
    read: (reader) => (reader.remaining > 0 ? inner.read(reader) : undefined),
  };
}

/** The fields one after another, without their names. */
export function record<S extends Fields>(fields: S): Field<RecordOf<S>> {
  const members = Object.entries(fields).map(([name, field]) => ({
    name,
    field,
    isTrailing: field.layout.type === "trailing",
  }));
  return {
    layout: { type: "record", fields },
    bytesMin: members.reduce((sum, { field }) => sum + field.bytesMin, 0),
    write(writer, object) {
      let hasEnded = false;
      for (const { name, field, isTrailing } of members) {
        const value = (object as Record<string, unknown>)[name];
        const isAbsent = isTrailing && value === undefined;
        assert(isAbsent || !hasEnded, "no field may follow an absent trailing field");
        hasEnded = isAbsent;
        field.write(writer, value);
      }
    },
    read(reader) {
      const object: Record<string, unknown> = {};
      for (const { name, field, isTrailing } of members) {
        const value = field.read(reader);
        if (!isTrailing || value !== undefined) object[name] = value;
      }
      return object as RecordOf<S>;
    },
  };
}

/** The bytes of `inner`, for a value of a different type. */
export function converted<T, Inner>(
  inner: Field<Inner>,
  toInner: (value: T) => Inner,
  fromInner: (value: Inner) => T,
): Field<T> {
  return {
    ...inner,
    write: (writer, value) => inner.write(writer, toInner(value)),
    read: (reader) => fromInner(inner.read(reader)),
  };
}

/**
 * A hand-written encoding, for the hot path or for parts that depend on each other.
 *
 * @param name - selects the function in test/system/fuzz that generates valid values
 */
export function custom<T>(
  name: string,
  write: (writer: ByteWriter, value: T) => unknown,
  read: (reader: ByteReader) => NoInfer<T>,
): Field<T> {
  return { layout: { type: "custom", name }, bytesMin: 0, write, read };
}
