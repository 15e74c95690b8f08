// Whether a group whose members have replayed its log to a different state may continue, and from whose state.
import type { PeerId } from "../../identity/index.ts";
import type { Entry, Index } from "../../raft/index.ts";
import { ENTRY_COMMANDS, holdsCommands } from "../log/entry-codec.ts";
import { appliedIn } from "../log/failure-records.ts";
import type { HistoryStatus } from "../peers/history-status-codec.ts";

export interface VoterHistory extends HistoryStatus {
  readonly peer: PeerId;
  /** It runs 0.13.0, which would skip a takeover. */
  readonly isOld?: boolean;
}

export interface TakeoverView {
  /** The reachable voters. */
  readonly voters: readonly VoterHistory[];
  readonly isAnyAbsent: boolean;
  /** Absent voters have had time to start. */
  readonly hasWaited: boolean;
  /** The log after this index. Undefined if it is compacted. */
  readonly entriesAfter: (index: Index) => readonly Entry[] | undefined;
}

/**
 * The group continues by itself only if every voter reports a difference, because any other voter may still run the
 * previous build, and if one of them has stored the effect of every command that was applied. Otherwise an operator
 * must accept the change.
 *
 * @returns the voter whose state the group continues from, if it may continue
 */
export function takeoverSource({ voters, isAnyAbsent, hasWaited, entriesAfter }: TakeoverView): PeerId | undefined {
  const latest = Math.max(...voters.map(({ takeoverIndex }) => takeoverIndex));
  // A voter that lacks the last takeover is about to copy its state, so its report is out of date.
  const differing = voters.filter(({ stage, takeoverIndex }) => stage === "differs" && takeoverIndex === latest);
  const [best] = differing.toSorted((a, b) => b.keptIndex - a.keptIndex || Number(b.accepts) - Number(a.accepts));
  if (best === undefined || voters.some(({ stage, isOld }) => stage === "checking" || isOld === true)) return undefined;
  const isUnanimous = !isAnyAbsent && differing.length === voters.length;
  if (!isUnanimous && !differing.some(({ accepts }) => accepts)) return undefined;
  const later = entriesAfter(best.keptIndex);
  const next = later?.find((entry) => entry.kind === ENTRY_COMMANDS && holdsCommands(entry));
  const isLast = later !== undefined && next === undefined;
  if (isUnanimous && (isLast || (differing.every(({ isExact }) => isExact) && wasInFlight(next, later))))
    return best.peer;
  if (!differing.some(({ accepts }) => accepts) || (isAnyAbsent && !hasWaited)) return undefined;
  const serving = voters.find(({ stage, isExact }) => stage === "sound" && isExact);
  return isLast ? best.peer : (serving ?? best).peer;
}

/** True if the log does not say that this command took effect. It was then still in flight when the voters stopped. */
function wasInFlight(command: Entry | undefined, entries: readonly Entry[] = []): boolean {
  return command !== undefined && appliedIn(entries) < command.index;
}
