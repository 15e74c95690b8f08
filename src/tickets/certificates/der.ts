import { DecodeError } from "../../wire/index.ts";

export const TAG = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectId: 0x06,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
} as const;

/** A DER value (X.690), as parsed by this file. `content` and `whole` are views of the input. */
export interface DerValue {
  readonly tag: number;
  readonly content: Uint8Array;
  /** Includes the tag and the length. */
  readonly whole: Uint8Array;
}

/**
 * Splits bytes into consecutive values. It does not descend into them, so no input can cause recursion.
 *
 * @throws DecodeError
 */
export function readValues(bytes: Uint8Array): readonly DerValue[] {
  const values: DerValue[] = [];
  let at = 0;
  while (at < bytes.length) {
    const [tag, first] = [bytes[at] ?? 0, bytes[at + 1]];
    if (first === undefined || (tag & 0x1f) === 0x1f) throw new DecodeError("invalid DER value");
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    if (first === 0x80 || lengthBytes > 3) throw new DecodeError("invalid DER length");
    const start = at + 2 + lengthBytes;
    const length = lengthBytes === 0 ? first : bytes.subarray(at + 2, start).reduce((sum, byte) => sum * 256 + byte, 0);
    const end = start + length;
    if (end > bytes.length) throw new DecodeError("truncated DER value");
    values.push({ tag, content: bytes.subarray(start, end), whole: bytes.subarray(at, end) });
    at = end;
  }
  return values;
}

/**
 * Reads bytes that hold exactly one value.
 *
 * @throws DecodeError
 */
export function readValue(bytes: Uint8Array): DerValue {
  const [value, more] = readValues(bytes);
  if (value === undefined || more !== undefined) throw new DecodeError("expected exactly one DER value");
  return value;
}

/** @throws DecodeError if the value is missing or has a different type */
export function contentOf(value: DerValue | undefined, tag: number): Uint8Array {
  if (value?.tag !== tag) throw new DecodeError("unexpected DER value type");
  return value.content;
}

/** @throws DecodeError */
export function itemsOf(value: DerValue | undefined, tag: number = TAG.sequence): readonly DerValue[] {
  return readValues(contentOf(value, tag));
}

/**
 * Returns the bytes of a bit string that has whole bytes.
 *
 * @throws DecodeError
 */
export function bytesOf(value: DerValue | undefined): Uint8Array {
  const content = contentOf(value, TAG.bitString);
  if (content[0] !== 0) throw new DecodeError("DER bit string has unused bits");
  return content.subarray(1);
}

/**
 * Returns an object id in its dotted form.
 *
 * @throws DecodeError
 */
export function objectIdOf(value: DerValue | undefined): string {
  const content = contentOf(value, TAG.objectId);
  if ((content.at(-1) ?? 0x80) >= 0x80) throw new DecodeError("truncated DER object id");
  const arcs: number[] = [];
  let arc = 0;
  for (const byte of content) {
    arc = arc * 128 + (byte & 0x7f);
    if (byte >= 0x80) continue;
    arcs.push(arc);
    arc = 0;
  }
  const [joined = 0, ...rest] = arcs;
  const top = Math.min(2, Math.floor(joined / 40));
  return [top, joined - 40 * top, ...rest].join(".");
}
