/** Derives from a `RaftNode` and its connections how settled its group is. */

import type { MemberContext } from "../context/member-context.ts";
import { peerOf } from "../log/member-id.ts";
import { isStaying } from "../peers/member-status-codec.ts";
import type { RaftNode } from "./raft-node.ts";

type NodeView = Pick<
  RaftNode,
  | "commit"
  | "driver"
  | "duties"
  | "hasAbsentOwner"
  | "incarnation"
  | "isFinal"
  | "isLeader"
  | "isOnline"
  | "isSound"
  | "leader"
  | "replica"
  | "self"
  | "voters"
>;

type Peers = Pick<MemberContext, "selfId" | "connections">;

/** Counts the connected voters, this member included if it votes. */
export function countConnectedVoters(node: NodeView, { connections }: Peers): number {
  let count = 0;
  for (const voter of node.voters) if (voter === node.self || connections.get(peerOf(voter))?.member === voter) count++;
  return count;
}

/**
 * An election, leadership transfer, repair or agreement on a failed command is in progress, or the disk is stuck, so
 * ticks must continue.
 */
export function isUnsettled(node: NodeView): boolean {
  if (node.leader === undefined || node.driver.raft.isHandingOver || node.driver.isDiskStuck) return true;
  return !node.isSound || !node.isFinal(node.replica.position);
}

/** This member is online and expects no change of voters or leader, so its duties need not run with every heartbeat. */
export function isSteady(node: NodeView, { connections }: Peers): boolean {
  if (!node.isOnline || node.replica.index < node.commit) return false;
  for (const { status } of connections.all) {
    if (status.incarnation !== node.incarnation || !isStaying(status) || status.leader === undefined) return false;
  }
  if (!node.isLeader) return true;
  // Two voters both keep their votes. While a third member still has a session, it may be about to return.
  return (
    node.duties.transfer.mayLead && node.duties.areVotersComplete && !(node.voters.length === 2 && node.hasAbsentOwner)
  );
}

/** This leader has a session that will expire unless its owner reconnects. */
export function hasAbsentOwner(node: NodeView, { selfId, connections }: Peers): boolean {
  if (!node.isLeader) return false;
  for (const { owner } of node.replica.sessions.open.values()) {
    if (owner !== selfId && connections.get(owner) === undefined) return true;
  }
  return false;
}
