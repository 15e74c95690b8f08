/** Limits the size of a write, batch or transaction before it is sent. */
import { LIMITS, MosaikError, mosaikError } from "../../env/index.ts";
import { FIRST_VERSION_WITH_PARTS, WRITE_BYTES_MAX } from "../parts/part-steps.ts";
import { encodeCommand, type SqlCommand } from "../sql/command-format.ts";

const MIB = 1_024 * 1_024;

export function writeBytesMaxOf(version: number): number {
  return version >= FIRST_VERSION_WITH_PARTS ? WRITE_BYTES_MAX : LIMITS.commandBytesMax;
}

/** @throws `too-large` */
export function encodeWrite(command: SqlCommand): Uint8Array {
  let bytes: Uint8Array;
  try {
    bytes = encodeCommand(command);
  } catch (cause) {
    // The codec also limits the memory that a value takes once it is decoded.
    if (!MosaikError.is(cause, "not-encodable") || !cause.message.includes("MiB of memory")) throw cause;
    throw tooLarge(command.version, "the write has too many SQL statements and parameters: split it");
  }
  if (bytes.length > writeBytesMaxOf(command.version)) throw writeTooLarge(command.version, bytes.length);
  return bytes;
}

export function writeTooLarge(version: number, bytes: number): MosaikError {
  const limit = `a write, batch or transaction can have at most ${writeBytesMaxOf(version) / MIB} MiB of SQL and parameters`;
  const until = version >= FIRST_VERSION_WITH_PARTS ? "" : " until all members have run 0.7.0 or later for ten minutes";
  return tooLarge(version, `${limit}${until}, got ${bytes} bytes: split it`);
}

function tooLarge(version: number, message: string): MosaikError {
  const details = { bytesMax: writeBytesMaxOf(version) };
  return mosaikError("too-large", message, { outcome: "not-applied", details, hidden: { rejected: [] } });
}
