/**
 * The bytes before a command that has an idempotency key. They hold everything that decides whether it runs, so no
 * setting of a member changes what a logged command does.
 */
import { LIMITS } from "../../env/index.ts";
import type { ByteReader, ByteWriter } from "../../wire/index.ts";

export const KEY_ID_LENGTH = 22;
/** No MessagePack or UTF-8 starts with the first of these bytes. */
const MAGIC = Buffer.from("\xc1mosaik/key", "latin1");

export interface CommandKey {
  /** A hash of the caller's key. */
  readonly id: string;
  /** A digest of the command as the caller passed it. */
  readonly digest: number;
  readonly keepMs: number;
}

export function writeKeyHead(writer: ByteWriter, { id, digest, keepMs }: CommandKey): void {
  writer.fixed(MAGIC).text(id).u32(digest).varint(keepMs);
}

export function isKeyed(bytes: Uint8Array, start: number, length: number): boolean {
  return bytes[start] === MAGIC[0] && length >= MAGIC.length && MAGIC.compare(bytes, start, start + MAGIC.length) === 0;
}

/** @throws DecodeError */
export function readKeyHead(reader: ByteReader): CommandKey {
  reader.skip(MAGIC.length);
  return { id: reader.text(KEY_ID_LENGTH), digest: reader.u32(), keepMs: reader.varint(LIMITS.keepKeysMsMax) };
}
