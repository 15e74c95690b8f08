import type { PeerId } from "../../identity/index.ts";
import { ENTRY_NOOP, type Entry, type Index } from "../../raft/index.ts";
import { ByteReader, ByteWriter } from "../../wire/index.ts";

/** The first byte of the no-op. `failure-records.ts` has the other values. */
const NOOP_TAKEOVER = 10;

/** From the entry at `index` on, the group has the state that `source` supplies. No replica applies that entry. */
export interface Takeover {
  readonly index: Index;
  readonly source: PeerId;
}

export function encodeTakeover(source: PeerId): Uint8Array {
  return new ByteWriter(64).u8(NOOP_TAKEOVER).id(source).finish();
}

/**
 * Later versions may append fields.
 *
 * @throws DecodeError
 */
export function lastTakeoverIn(entries: readonly Entry[]): Takeover | undefined {
  const entry = entries.findLast(isTakeover);
  return entry && { index: entry.index, source: new ByteReader(entry.data.subarray(1)).id() as PeerId };
}

function isTakeover({ kind, data }: Entry): boolean {
  return kind === ENTRY_NOOP && data[0] === NOOP_TAKEOVER;
}
