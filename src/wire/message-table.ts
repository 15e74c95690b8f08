// A protocol declares each message once, as a row with its frame kind and its fields. The encoder, the decoder and the
// type all come from that row.
import { assert } from "../env/index.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { type Field, type Fields, type RecordOf, record, type ValueOf } from "./field-codecs.ts";

/** A row of a message table. */
export interface MessageCodec<T> {
  readonly kind: number;
  readonly body: Field<T>;
  /**
   * False if bytes after the last field are an error. `docs/internals/compatibility.md` lists which messages may grow.
   */
  readonly mayGrow: boolean;
  encode(value: T): Uint8Array;
  /** @throws DecodeError */
  decode(payload: Uint8Array): T;
}

/** A message is either one field, or a record of named fields. */
type MessageBody = Field<unknown> | Fields;
type BodyValue<B> = B extends Field<unknown> ? ValueOf<B> : RecordOf<B>;

/**
 * A message to which later versions may append fields, because the decoder ignores bytes after the last field that it
 * knows.
 */
export function extensible<B extends MessageBody>(kind: number, body: B): MessageCodec<BodyValue<B>> {
  return codecOf(kind, body, true);
}

/** A message that can never grow, because released decoders reject bytes after its last field. */
export function exact<B extends MessageBody>(kind: number, body: B): MessageCodec<BodyValue<B>> {
  return codecOf(kind, body, false);
}

function codecOf<T>(kind: number, declared: MessageBody, mayGrow: boolean): MessageCodec<T> {
  const body = (typeof declared.read === "function" ? declared : record(declared as Fields)) as Field<T>;
  return {
    kind,
    body,
    mayGrow,
    encode(value) {
      const writer = new ByteWriter();
      body.write(writer, value);
      return writer.finish();
    },
    decode(payload) {
      const reader = new ByteReader(payload);
      const value = body.read(reader);
      if (!mayGrow) reader.end();
      return value;
    },
  };
}

/** The frame kind of each message in a table. */
export function kindsOf<Name extends string>(
  table: Readonly<Record<Name, { readonly kind: number }>>,
): Readonly<Record<Name, number>> {
  const kinds = Object.entries<{ readonly kind: number }>(table).map(([name, { kind }]) => [name, kind] as const);
  assert(new Set(kinds.map(([, kind]) => kind)).size === kinds.length, "each message must have a different kind");
  return Object.fromEntries(kinds) as Record<Name, number>;
}

/** The messages of a table as a union, in which `type` is the name of the row. */
export type TaggedMessage<Table, Name extends keyof Table = keyof Table> = {
  [K in Name]: Table[K] extends MessageCodec<infer T> ? { readonly type: K } & NonNullable<T> : never;
}[Name];

/**
 * Returns a decoder for all messages of a table, whose bodies must be objects. The decoder returns undefined for a
 * message that the caller should skip: one of an unknown kind, or one whose body is read as undefined.
 */
export function taggedDecoder<Table extends Readonly<Record<string, MessageCodec<unknown>>>>(
  table: Table,
): (kind: number, payload: Uint8Array) => TaggedMessage<Table> | undefined {
  const rows = new Map(Object.entries(table).map(([type, codec]) => [codec.kind, { type, codec }]));
  assert(rows.size === Object.keys(table).length, "each message must have a different kind");
  return (kind, payload) => {
    const row = rows.get(kind);
    if (row === undefined) return undefined;
    const message = row.codec.decode(payload) as { type?: string } | undefined;
    // The object is new, so tagging it in place is safe and saves a copy.
    if (message !== undefined) message.type = row.type;
    return message as TaggedMessage<Table> | undefined;
  };
}
