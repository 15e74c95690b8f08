import type { PeerId } from "../../identity/index.ts";
import type { Index, Raft } from "../../raft/index.ts";

/** Roughly the memory that an entry takes besides its data. */
export const ENTRY_OVERHEAD_BYTES = 128;

/** A request to keep the log after an index, for a member that is catching up. */
export interface LogPin {
  readonly index: Index;
  /** Undefined for a snapshot that this member serves, which several members may be fetching. */
  readonly peer?: PeerId;
}

/**
 * Lowers the index up to which the log is compacted to the earliest pin that is within `bytesMax`. That must grow with
 * the snapshot, because a member that receives data faster than the group writes it misses less than the snapshot's
 * size during a download. A pin before the start of the log is useless, so one that was exceeded has no effect
 * afterwards.
 */
export function applyPins(
  log: Pick<Raft, "base" | "entry">,
  { upTo, pins, bytesMax }: { upTo: Index; pins: readonly LogPin[]; bytesMax: number },
): { upTo: Index; exceeded: LogPin[] } {
  const usable = pins.filter(({ index }) => index >= log.base.index && index < upTo);
  const lowest = Math.min(upTo, ...usable.map(({ index }) => index));
  let room = bytesMax;
  let earliest = upTo;
  for (; earliest > lowest; earliest--) {
    room -= (log.entry(earliest)?.data.length ?? 0) + ENTRY_OVERHEAD_BYTES;
    if (room < 0) break;
  }
  return {
    upTo: Math.min(upTo, ...usable.map(({ index }) => index).filter((index) => index >= earliest)),
    exceeded: usable.filter(({ index }) => index < earliest),
  };
}
