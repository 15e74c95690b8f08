import type { MemberConnection } from "../peers/member-connection.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";

/**
 * True if a voter, or a connected learner, is known to keep this group on disk. A member in memory must not recover
 * such a group, because it would become the only voter, and the group would be down again once it exits.
 */
export function isOnDisk({ voters, incarnation, duties }: RaftNode, connections: readonly MemberConnection[]): boolean {
  const hasCopy = ({ status }: MemberConnection): boolean =>
    status.incarnation === incarnation && status.canVote && !status.isVolatile;
  return connections.some(hasCopy) || voters.some((voter) => duties.history.isOnDisk(voter));
}
