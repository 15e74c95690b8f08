import { ENTRY_NOOP, type Entry } from "../../raft/index.ts";
import { ByteReader, ByteWriter } from "../../wire/index.ts";
import { TIME_MS_MAX } from "./entry-codec.ts";

const NOOP_WALL_OFFSET = 11;

/** The data of a no-op that records how far the leader's wall clock is ahead of the group's time. */
export function encodeWallOffset(offsetMs: number): Uint8Array {
  return new ByteWriter(16)
    .u8(NOOP_WALL_OFFSET)
    .bool(offsetMs < 0)
    .varint(Math.abs(offsetMs))
    .finish();
}

/**
 * The offset that `encodeWallOffset` wrote into this entry, if any.
 *
 * @throws DecodeError
 */
export function wallOffsetIn({ kind, data }: Entry): number | undefined {
  if (kind !== ENTRY_NOOP || data[0] !== NOOP_WALL_OFFSET) return undefined;
  const reader = new ByteReader(data.subarray(1));
  return (reader.bool() ? -1 : 1) * reader.varint(TIME_MS_MAX);
}
