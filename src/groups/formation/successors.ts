import type { Raft } from "../../raft/index.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import type { PeerStatus } from "./formation-rules.ts";
import { holdsAllCommands, isNewer } from "./successor-rule.ts";

type LogHolder = Pick<RaftNode, "incarnation" | "isLeader" | "leader"> & {
  readonly driver: { readonly raft: Pick<Raft, "base" | "last" | "entry"> };
};

/**
 * The connected members of incarnations that were recovered from this one, and that cover all commands of this member.
 *
 * A leader's uncommitted commands may still be acknowledged, so the successor must hold those too, and it must serve.
 * For any other member, a log that Raft's election rule does not rank above the recovered one is enough.
 */
export function successorsOf(raftNode: LogHolder, others: readonly PeerStatus[]): readonly PeerStatus[] {
  const { incarnation, isLeader, driver } = raftNode;
  return others.filter(({ status }) => {
    if (status.origins.length === 0 || !status.isOpen || status.incarnation === incarnation) return false;
    // An observer without a leader may belong to a dead group.
    if (isLeader ? !status.isServing : !status.canVote && status.leader === undefined) return false;
    const end = status.origins.find((origin) => origin.incarnation === incarnation)?.last;
    return end !== undefined && (holdsAllCommands(end, driver.raft) || (!isLeader && !isNewer(driver.raft.last, end)));
  });
}

/**
 * True if this member is about to join a successor. A member that follows a leader leaves the decision to that leader.
 */
export function isYielding(raftNode: LogHolder, others: readonly PeerStatus[]): boolean {
  if (successorsOf(raftNode, others).length === 0) return false;
  const { leader, isLeader, incarnation } = raftNode;
  if (isLeader || leader === undefined) return true;
  const status = others.find(({ peer }) => peer === leader)?.status;
  return status !== undefined && (status.incarnation !== incarnation || status.precedence?.isYielding === true);
}
