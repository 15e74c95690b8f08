import type { Term } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";

/** What a leader has promised so far. */
export interface LeaderPromises {
  readonly incarnation: IncarnationId;
  readonly term: Term;
  /** The incarnation is open, so the leader may take commands and strong reads. */
  readonly isOpen: boolean;
  /** The leader may have answered strong reads, with the state that each group begins with. */
  readonly hasAnswered: boolean;
  /** The log holds a session or a command, or the group had a second voter at some time. */
  readonly isUsed: boolean;
}

/** The answer to a lone founder. `open` and `later-term` name what the leader has to do before it can take the other one. */
export type MergeAnswer = "take" | "refuse" | "open" | "later-term";

/**
 * Decides whether the members of a lone founder may follow this leader instead. A pure function.
 *
 * The asker is unused, and promises nothing until it has the answer. So both standings are true at the same time.
 *
 * 1. Of two unused incarnations the open one stays, or else the one with the lower id. A used one always stays.
 * 2. A strong read of the asker showed an empty group. This leader must then be unused too: it might hold a command that was acknowledged before that read.
 * 3. Programs fence with terms, so the group goes on in a later term than the asker's.
 */
export function decideMerge(own: LeaderPromises, asker: Omit<LeaderPromises, "isUsed">): MergeAnswer {
  if (own.isUsed ? asker.hasAnswered : !staysBefore(own, asker)) return "refuse";
  if (!own.isOpen) return "open";
  return own.term > asker.term ? "take" : "later-term";
}

/** True if the first of two unused incarnations stays. */
export function staysBefore(
  one: Pick<LeaderPromises, "incarnation" | "isOpen">,
  other: Pick<LeaderPromises, "incarnation" | "isOpen">,
): boolean {
  return one.isOpen === other.isOpen ? one.incarnation < other.incarnation : one.isOpen;
}
