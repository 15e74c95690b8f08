import type { Entry, LogPosition, Raft } from "../../raft/index.ts";
import { holdsCommands } from "../log/entry-codec.ts";
import type { MemberStatus } from "../peers/member-status-codec.ts";

/** The part of a status that describes the incarnation and its origins. */
type Lineage = Pick<MemberStatus, "incarnation" | "leader" | "last" | "origins" | "precedence">;

/**
 * True if the incarnation of `later` was recovered from a log that holds all committed entries of this member, whose
 * own incarnation has no leader, or if this member reports that it yields. It then rejoins the later one, and the two
 * are not rivals.
 *
 * By Raft's election rule, a log holds all committed entries of another one if it ends in a later term, or in the same
 * term and not before it.
 */
export function isSucceeded({ incarnation, leader, last, precedence }: Lineage, later: Lineage): boolean {
  const origin = later.origins.find((one) => one.incarnation === incarnation);
  if (origin === undefined || later.incarnation === incarnation) return false;
  return precedence?.isYielding === true || (leader === undefined && !isNewer(last, origin.last));
}

/**
 * True if the log that ended at `end` holds every command of this one, committed or not. Two logs are identical up to
 * any entry that the leader of `end.term` appended before `end`, so this log must have no command after the last such
 * entry. A compacted part may hold one.
 */
export function holdsAllCommands(end: LogPosition, log: Pick<Raft, "base" | "last" | "entry">): boolean {
  const isShared = ({ index, term }: LogPosition): boolean => term === end.term && index <= end.index;
  for (let index = log.last.index; index > log.base.index; index--) {
    const entry = log.entry(index) as Entry;
    if (isShared(entry)) return true;
    if (holdsCommands(entry)) return false;
  }
  return log.base.index === 0 || isShared(log.base);
}

/** True if a log that ends at `a` may hold committed entries that a log ending at `b` lacks. */
export function isNewer(a: LogPosition, b: LogPosition): boolean {
  return a.term > b.term || (a.term === b.term && a.index > b.index);
}
