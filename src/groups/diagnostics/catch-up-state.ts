/** Derives from a member's connections whether it is offline only because it lacks entries that a working group has. */
import type { PeerId } from "../../identity/index.ts";
import type { Index } from "../../raft/index.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { DiagnosedNode } from "./diagnosed-member.ts";

export interface CatchUpState {
  readonly leader: PeerId;
  readonly applied: Index;
  /** The highest commit index that this member knows of. */
  readonly goal: Index;
  readonly needsSnapshot: boolean;
}

/** The highest commit index of this member and the connected ones. */
export function highestCommitOf(
  { commit, incarnation }: DiagnosedNode,
  connections: readonly MemberConnection[],
): Index {
  let highest = commit;
  for (const { status } of connections)
    if (status.incarnation === incarnation) highest = Math.max(highest, status.index);
  return highest;
}

/**
 * Call it only for a member that is not online.
 *
 * @param connections - without those to unresponsive voters, whose last status may be out of date
 * @returns undefined unless the member knows of a different one that serves
 */
export function catchUpStateOf(
  raftNode: DiagnosedNode,
  connections: readonly MemberConnection[],
  isObserver: boolean,
): CatchUpState | undefined {
  if (raftNode.isLeader) return undefined;
  const { incarnation, replica, history } = raftNode;
  const goal = highestCommitOf(raftNode, connections);
  const isBehind = replica.index < goal;
  const serving = connections.find(({ status }) => status.incarnation === incarnation && status.isServing)?.peer;
  // A voter that was replaced while it was down gets no heartbeats, so it knows no leader until it has fetched its own
  // removal.
  const leader = raftNode.leader ?? (isBehind ? serving : undefined);
  if (leader === undefined) return undefined;
  // An observer is usually not connected to the leader, and relies on the members that it follows.
  const isReported = isObserver && !connections.some(({ peer }) => peer === leader) && (isBehind || replica.isOpen);
  if (leader !== serving && !isReported) return undefined;
  return { leader, applied: replica.index, goal, needsSnapshot: history.snapshots.isWanting };
}
