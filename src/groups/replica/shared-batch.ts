import { LIMITS } from "../../env/index.ts";
import type { Entry, Index, LogPosition } from "../../raft/index.ts";
import type { CommandBatch } from "../log/batch-codec.ts";
import { decodeRun, ENTRY_COMMANDS } from "../log/entry-codec.ts";
import type { SessionIndex, SessionTable } from "../log/session-table.ts";

/** The commands of one call, with what their contexts need. */
export interface PlannedCall {
  readonly entry: Entry;
  /** The offset of the call's first command in its entry. */
  readonly ordinal: number;
  readonly batch: CommandBatch;
  readonly timeMs: number;
  readonly previous: LogPosition;
}

/** The replica before the first entry of a shared batch. */
export interface BatchStart {
  readonly last: LogPosition;
  readonly timeMs: number;
  readonly sessions: Pick<SessionTable, "lastOf">;
  /** All commands of the batch must have the same time. */
  readonly needsOneTime: boolean;
  /** False for an entry whose calls must be applied separately. */
  mayShare(index: Index): boolean;
}

/**
 * Chooses the calls that share one `applyBatch`, without changing anything. They come from consecutive commands entries
 * of one term. Any other entry ends the batch, because it may change the sessions or the version, or ask for a digest
 * of the state. An entry is never split, so the first one may exceed the limits.
 *
 * @returns the calls that the sessions will admit, and the index of the batch's last entry
 */
export function planSharedBatch(
  entries: Iterable<Entry>,
  start: BatchStart,
): { readonly calls: readonly PlannedCall[]; readonly upTo: Index } {
  const calls: PlannedCall[] = [];
  const lastNumbers = new Map<SessionIndex, number>();
  let previous = start.last;
  let { timeMs } = start;
  let commands = 0;
  let bytes = 0;
  for (const entry of entries) {
    if (entry.kind !== ENTRY_COMMANDS || !start.mayShare(entry.index)) break;
    const run = decodeRun(entry.data);
    bytes += entry.data.length;
    for (const { count } of run.batches) commands += count;
    const isFull = commands > LIMITS.sharedBatchCommandsMax || bytes > LIMITS.sharedBatchBytesMax;
    const isApart = entry.term !== previous.term || (start.needsOneTime && run.timeMs > timeMs);
    if (previous !== start.last && (isFull || isApart)) break;
    timeMs = Math.max(timeMs, run.timeMs);
    let ordinal = 0;
    for (const [i, batch] of run.batches.entries()) {
      // As in `SessionTable.admit`, only the next number of an open session is applied.
      const last = lastNumbers.get(run.session) ?? start.sessions.lastOf(run.session);
      if (last === run.number + i - 1) {
        lastNumbers.set(run.session, run.number + i);
        calls.push({ entry, ordinal, batch, timeMs, previous });
      }
      ordinal += batch.count;
    }
    previous = { index: entry.index, term: entry.term };
  }
  return { calls, upTo: previous.index };
}
