import type { LogPosition } from "../../raft/index.ts";
import type { MemberStatus } from "../peers/member-status-codec.ts";

/** The part of a status that describes the incarnation and its origins. */
type Lineage = Pick<MemberStatus, "incarnation" | "leader" | "last" | "origins">;

/**
 * True if the incarnation of `later` was recovered from a log that holds all committed entries of this member, whose
 * own incarnation has no leader. This member then rejoins the later one, and the two are not rivals.
 *
 * By Raft's election rule, a log holds all committed entries of another one if it ends in a later term, or in the same term and not before it.
 */
export function isSucceeded({ incarnation, leader, last }: Lineage, later: Lineage): boolean {
  if (leader !== undefined || later.incarnation === incarnation) return false;
  return later.origins.some((origin) => origin.incarnation === incarnation && !isNewer(last, origin.last));
}

/** True if a log that ends at `a` may hold committed entries that a log ending at `b` lacks. */
export function isNewer(a: LogPosition, b: LogPosition): boolean {
  return a.term > b.term || (a.term === b.term && a.index > b.index);
}
