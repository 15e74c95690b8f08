import type { Term } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";

/** What a leader may have guaranteed to clients so far. */
export interface LeaderPromises {
  readonly incarnation: IncarnationId;
  readonly term: Term;
  /** The incarnation is open, so the leader may take commands and strong reads. */
  readonly isOpen: boolean;
  /** The leader may have answered strong reads from the initial state. */
  readonly hasAnswered: boolean;
  /** The log holds a session or a command, or the group had a second voter at some time. */
  readonly isUsed: boolean;
}

/** The response to a merge request. `open` and `later-term` name what the leader must do before it can accept. */
export type MergeAnswer = "take" | "refuse" | "open" | "later-term";

/**
 * Decides whether the members of a different group may follow this leader instead. A pure function.
 *
 * The requesting group has no session or command, and acknowledges nothing until it has the response, so both
 * descriptions hold at the same time.
 *
 * 1. Of two unused incarnations the open one stays, or else the one with the lower id. A used one always stays.
 * 2. A strong read of the asker showed an empty group. This leader must then be unused too: it might hold a command
 *    that was acknowledged before that read.
 * 3. Applications use terms for fencing, so the group continues in a later term than the requester's.
 */
export function decideMerge(own: LeaderPromises, asker: Omit<LeaderPromises, "isUsed">): MergeAnswer {
  if (own.isUsed ? asker.hasAnswered : !outranks(own, asker)) return "refuse";
  if (!own.isOpen) return "open";
  return own.term > asker.term ? "take" : "later-term";
}

/** True if the first of two unused incarnations stays. */
export function outranks(
  one: Pick<LeaderPromises, "incarnation" | "isOpen">,
  other: Pick<LeaderPromises, "incarnation" | "isOpen">,
): boolean {
  return one.isOpen === other.isOpen ? one.incarnation < other.incarnation : one.isOpen;
}
