import { type GroupState, isBranded, MosaikError, mosaikError, type Receipt } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { notAllowed } from "../peers/role-permissions.ts";

/** Why there is no leader, for the errors of calls that needed one. */
export interface NoLeaderReason {
  readonly state: GroupState;
  /** What the group waits for, as the end of a message. */
  readonly reason: string;
  /** There is a leader, but this member is too far behind to use it. Default: false. */
  readonly isCatchingUp?: boolean;
}
export const DEFAULT_NO_LEADER_REASON: NoLeaderReason = { state: "offline", reason: "no leader is known" };

/** The error for a command that was not sent because there was no leader. */
export function noLeaderBeforeDeadline(
  rejected: readonly unknown[],
  { state, reason }: NoLeaderReason,
  cause: unknown,
): MosaikError {
  return mosaikError("group-offline", `the command was not sent before the deadline: ${reason}`, {
    outcome: "not-applied",
    details: { state },
    hidden: { rejected },
    cause,
  });
}

export function closedBeforeSending(cause: unknown): MosaikError {
  // An option that stopped the member is the caller's mistake, and its error has the fix.
  if (MosaikError.is(cause, "bad-option")) return cause;
  return mosaikError("closed", "the group was closed before the command was sent", { outcome: "not-applied", cause });
}

/** The error for a command that was not sent because too many others are in flight. */
export function overloaded(rejected: readonly unknown[]): MosaikError {
  return mosaikError("overloaded", "this node has too many commands in flight: wait for some to finish, then retry", {
    outcome: "not-applied",
    hidden: { rejected },
  });
}

/** The error for a command that waited for a copy of the database until its deadline. */
export function heldForCopy(rejected: readonly unknown[]): MosaikError {
  const text =
    "the write was not sent, because writes wait until a backup or a member's copy has finished: retry later";
  return mosaikError("overloaded", text, { outcome: "not-applied", hidden: { rejected } });
}

/** The error for a command that was not sent because the disks of the leader or of a majority accept no entries. */
export function storageFull(rejected: readonly unknown[], path: string): MosaikError {
  return mosaikError(
    "storage-full",
    "the command was not sent, because the group is out of disk space, or its leader's disk is stuck",
    {
      outcome: "not-applied",
      details: { path },
      hidden: { rejected },
    },
  );
}

/**
 * The error of a command that was sent, and whose outcome is not known here.
 *
 * @param offline - why there is no leader to ask, if there is none
 */
export function outcomeUnknown(
  receipt: Receipt,
  rejected: readonly unknown[],
  cause?: unknown,
  offline?: NoLeaderReason,
): MosaikError {
  const why = offline === undefined || offline.state === "online" ? "" : `: ${offline.reason}`;
  return mosaikError("outcome-unknown", `the command was sent, but its outcome is unknown${why}`, {
    outcome: "unknown",
    details: { receipt },
    hidden: { rejected },
    cause,
  });
}

/**
 * The error of a committed command that may have been rejected.
 *
 * @param position - a position at which the state includes it
 */
export function outcomeForgotten(receipt: Receipt, rejected: readonly unknown[], position: number): MosaikError {
  const text =
    "the command was committed, but the group no longer knows whether it was rejected: read the state to find out";
  return mosaikError("outcome-unknown", text, {
    outcome: "unknown",
    details: { receipt, position },
    hidden: { rejected },
  });
}

/**
 * @param members - the members that cannot apply the command yet. Empty if the leader runs the same build and still
 * cannot decode it
 */
export function unsupported(rejected: readonly unknown[], members: readonly PeerId[]): MosaikError {
  if (members.length === 0) {
    const message = "the leader cannot decode the command: check that the codec can decode everything that it encodes";
    return mosaikError("not-encodable", message, { outcome: "not-applied", hidden: { rejected } });
  }
  const text = `this command is not supported by ${members.length} of the group's members, which lack it or a field of its input: upgrade their state machine first, and check that they are reachable`;
  return mosaikError("command-unsupported", text, {
    outcome: "not-applied",
    details: { members },
    hidden: { rejected },
  });
}

/** @param reason - why this node's rule, or the leader's, denies the write */
export function writeRefused(rejected: readonly unknown[], reason: string): MosaikError {
  return notAllowed("write to this group", reason, rejected);
}

/** @param position - the command's position, or a later one at which the state includes it */
export function resultUnavailable(position: number): MosaikError {
  return mosaikError("result-unavailable", "the command was applied, but its result is not available on this member", {
    outcome: "applied",
    details: { position },
  });
}

/** An application may throw `Rejection("unknown")` itself, so the reason does not identify a lost one. */
const LOST_REASON = Symbol.for("mosaik.lost-reason");

/**
 * The error of a command that was rejected or failed, if its reason is lost. Only the replica that applied it for its
 * caller knew the reason.
 */
export function rejectedWithoutReason(position: number, count: number): MosaikError {
  const text = `the state machine rejected the command at position ${position}; the reason is no longer known`;
  const error = mosaikError("command-rejected", text, {
    outcome: count === 1 ? "not-applied" : "applied",
    details: { reason: "unknown" },
    hidden: { data: undefined },
  });
  return Object.defineProperty(error, LOST_REASON, { value: true });
}

/** True for an error of `rejectedWithoutReason`. Unlike a `Rejection` it is not final, because the command may have thrown. */
export function isReasonLost(error: unknown): boolean {
  return isBranded(error, LOST_REASON);
}
