import type { Bond } from "../peers/bond.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";

/**
 * True if a voter, or a connected learner, is known to keep this group on disk. A member in memory must not recover such a group, because it would
 * become the only voter, and the group would be down again once it exits.
 */
export function isOnDisk({ voters, incarnation, duties }: RaftNode, bonds: readonly Bond[]): boolean {
  const hasCopy = ({ status }: Bond): boolean =>
    status.incarnation === incarnation && status.isEligible && !status.isVolatile;
  return bonds.some(hasCopy) || voters.some((voter) => duties.history.isOnDisk(voter));
}
