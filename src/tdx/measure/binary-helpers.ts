import { DecodeError } from "../../wire/index.ts";

/**
 * A view of a part of a file, never a copy.
 *
 * @throws DecodeError if the file does not hold it
 */
export function partOf(file: Uint8Array, offset: number, length: number, what: string): Buffer {
  if (offset < 0 || length < 0 || offset + length > file.length) throw new DecodeError(`${what} is outside the file`);
  return Buffer.from(file.buffer, file.byteOffset + offset, length);
}

/** A GUID as UEFI stores it: the first three groups are little-endian. */
export function guidBytes(text: string): Buffer {
  const groups = text.split("-").map((group) => Buffer.from(group, "hex"));
  return Buffer.concat(groups.map((group, index) => (index < 3 ? group.reverse() : group)));
}

export function offsetsOf(guid: Buffer, bytes: Buffer): readonly number[] {
  const offsets: number[] = [];
  for (let at = bytes.indexOf(guid); at >= 0; at = bytes.indexOf(guid, at + guid.length)) offsets.push(at);
  return offsets;
}
