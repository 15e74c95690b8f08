import type { PeerId } from "../../identity/index.ts";
import { ENTRY_NOOP, type Entry } from "../../raft/index.ts";
import { ByteReader, ByteWriter, DecodeError } from "../../wire/index.ts";

/** The first byte of the no-op. `failure-records.ts` has the other values. */
const NOOP_JOIN_ORDER = 9;

/** The most peers that a record lists. */
export const LISTED_MAX = 32;

/** The data of a no-op that lists peers in the order in which they first joined. */
export function encodeJoinOrder(peers: readonly PeerId[]): Uint8Array {
  const writer = new ByteWriter(64).u8(NOOP_JOIN_ORDER).varint(peers.length);
  for (const peer of peers) writer.id(peer);
  return writer.finish();
}

/**
 * Undefined for other entries, and for a malformed record, which no replica depends on. Later versions may append
 * fields.
 */
export function joinOrderIn({ kind, data }: Entry): readonly PeerId[] | undefined {
  if (kind !== ENTRY_NOOP || data[0] !== NOOP_JOIN_ORDER) return undefined;
  try {
    const reader = new ByteReader(data.subarray(1));
    return Array.from({ length: reader.count(LISTED_MAX, 32) }, () => reader.id() as PeerId);
  } catch (cause) {
    if (cause instanceof DecodeError) return undefined;
    throw cause;
  }
}
