import { badOption } from "../env/index.ts";
import {
  type Codec,
  checkCodec,
  decodeMessagePack,
  encodeMessagePackText,
  parseWithSchema,
  type Schema,
} from "../wire/index.ts";

/** Converts bytes to a string with one character per byte. */
export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}

export function bytesOf(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}

/**
 * Fast path for a stored short ASCII string. The value is a substring of its encoding, so reading it takes a fifth of the time of decoding.
 */
function plainTextIn(stored: string): string | undefined {
  const tag = stored.charCodeAt(0);
  const isTiny = tag >= 0xa0 && tag <= 0xbf;
  if (!isTiny && tag !== 0xd9) return undefined;
  const from = isTiny ? 1 : 2;
  if (stored.length - from !== (isTiny ? tag - 0xa0 : stored.charCodeAt(1))) return undefined;
  const text = stored.slice(from);
  return /[\x80-\xff]/.test(text) ? undefined : text;
}

/** Validates, encodes and decodes the values of one collection. */
export class Values<V, In> {
  readonly #name: string;
  readonly #schema: Schema<V, In> | undefined;
  readonly #codec: Codec<V> | undefined;

  /** @param name - the collection, for messages. @throws `bad-option` */
  constructor(name: string, schema: Schema<V, In> | undefined, codec: Codec<V> | undefined) {
    if (schema !== undefined && typeof schema?.["~standard"]?.validate !== "function") {
      throw badOption("schema", "must be a Standard Schema");
    }
    if (codec !== undefined) checkCodec("codec", codec);
    this.#name = name;
    this.#schema = schema;
    this.#codec = codec;
  }

  get hasSchema(): boolean {
    return this.#schema !== undefined;
  }

  /** True with the default codec, which lets the group increment numbers. */
  get arePlain(): boolean {
    return this.#codec === undefined;
  }

  /** @throws `schema-rejected`, `not-encodable`; `bad-option` for `undefined` */
  encode(value: In): string {
    const checked =
      this.#schema === undefined ? value : parseWithSchema(this.#schema, value, `a value of \`${this.#name}\``);
    if (checked === undefined)
      throw badOption(
        "value",
        "must not be undefined, because that means an absent key: use `null`, or delete the key",
      );
    if (this.#codec !== undefined) return textOf(this.#codec.encode(checked as V));
    return encodeMessagePackText(checked, 2, "value");
  }

  /**
   * Validates the sum of an increment. A sum is a stored value and a schema describes inputs, so the schema counts only if the two are the same: it
   * accepts the current number unchanged, and does not transform 1, which exposes a scale that 0 would hide.
   *
   * @param stored - undefined counts as 0
   */
  checkSum(stored: string | undefined, by: number): { readonly error: unknown } | undefined {
    const now = stored === undefined ? 0 : this.decode(stored);
    if (typeof now !== "number" || !(Math.abs(now + by) <= Number.MAX_SAFE_INTEGER)) return undefined;
    const sum = this.#parse(now + by);
    if (!("error" in sum)) return undefined;
    const [current, one] = [this.#parse(now), this.#parse(1)];
    return "value" in current && current.value === now && ("error" in one || one.value === 1) ? sum : undefined;
  }

  #parse(value: number): { readonly value: unknown } | { readonly error: unknown } {
    try {
      return { value: this.#schema ? parseWithSchema(this.#schema, value, `a value of \`${this.#name}\``) : value };
    } catch (error) {
      return { error };
    }
  }

  /** Returns a copy that the caller may modify. */
  decode(text: string): V {
    if (this.#codec !== undefined) return this.#codec.decode(bytesOf(text));
    return (plainTextIn(text) ?? decodeMessagePack(bytesOf(text), 2)) as V;
  }
}
