import { type MosaikError, mosaikError } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";

/** The memory that one member allows for all collections of a group. */
export interface MemoryLimit {
  readonly peer: PeerId;
  readonly bytesMax: number;
}

/**
 * True if the member may hold so much. It accepts whatever the group accepted under a bound no higher than its own,
 * even if that exceeds the bound: version 1 lets `touch` overfill a group, and version 2 counts more for the same data.
 */
export function hasRoom({ bytesMax }: MemoryLimit, groupBytesMax: number, bytes: number): boolean {
  return bytes <= bytesMax || groupBytesMax <= bytesMax;
}

/** The error that stops a member whose memory limit is too low for the collections. */
export function noRoom({ bytesMax }: MemoryLimit, bytes: number): MosaikError {
  const text = `the collections use ${bytes} bytes, but this member's \`maxBytes\` is ${bytesMax}: raise it`;
  return mosaikError("group-full", text, {
    outcome: "not-applied",
    details: { bytesMax },
    hidden: { rejected: [] },
  });
}
