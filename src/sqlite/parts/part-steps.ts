/**
 * A step of a command that is too large for one log entry: the command's seed, the byte 0x81 in place of the version,
 * one byte with the kind, and an offset in four bytes. A `part` continues with its data. The steps need version 3.
 */
import { SEED_BYTES } from "../sql/command-format.ts";
import { bufferOf } from "../sql/pages.ts";

export const FIRST_VERSION_WITH_PARTS = 3;
/** The largest command. The state machine enforces it, so changing it needs a new version. */
export const WRITE_BYTES_MAX = 16 * 1_024 * 1_024;
/**
 * `start` reserves memory, and `run` stands for the whole command, also inside a step of the writer lock. New kinds
 * need a new version.
 */
const KINDS = ["start", "part", "run", "drop"] as const;
const MARK = 0x81;
const HEAD_BYTES = SEED_BYTES + 6;
const NO_DATA = new Uint8Array(0);

export interface PartStep {
  readonly kind: (typeof KINDS)[number];
  /** Where a `part` starts in the command. For a `start`, where the command ends. */
  readonly offset?: number;
  readonly data?: Uint8Array;
}

export interface DecodedPartStep extends Required<PartStep> {
  /** In hex, so it starts with the sender's name in the writer lock. */
  readonly seed: string;
}

export function encodePartStep(command: Uint8Array, { kind, offset = 0, data = NO_DATA }: PartStep): Uint8Array {
  const bytes = new Uint8Array(HEAD_BYTES + data.length);
  bytes.set(command.subarray(0, SEED_BYTES));
  bytes.set([MARK, KINDS.indexOf(kind)], SEED_BYTES);
  bufferOf(bytes).writeUInt32LE(offset, SEED_BYTES + 2);
  bytes.set(data, HEAD_BYTES);
  return bytes;
}

/** Returns undefined for any other bytes. */
export function decodePartStep(bytes: Uint8Array): DecodedPartStep | undefined {
  const kind = bytes[SEED_BYTES] === MARK && bytes.length >= HEAD_BYTES && KINDS[bytes[SEED_BYTES + 1] as number];
  if (!kind) return undefined;
  const buffer = bufferOf(bytes);
  const seed = buffer.toString("hex", 0, SEED_BYTES);
  return { kind, seed, offset: buffer.readUInt32LE(SEED_BYTES + 2), data: bytes.subarray(HEAD_BYTES) };
}

/** Unlike `Buffer.concat`, it never returns a view of a pool, which a message to the thread would copy as a whole. */
export function joinParts(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  return bytes;
}
