import { peerOf } from "../log/member-id.ts";
import { GROUP_ROLES } from "../peers/access-rule-options.ts";
import type { MemberStatus } from "../peers/member-status-codec.ts";
import type { GroupMember } from "./group-member.ts";

/**
 * The state of a member as plain JSON, for `inspect()`. Applications read its keys, so they do not follow renames in
 * the code.
 */
export function inspectMember(member: GroupMember): object {
  const { raftNode, connections, proposer, reads, events } = member;
  const snapshots = raftNode?.history.snapshots;
  return {
    state: member.state,
    ...shown(member.status()),
    voters: raftNode?.voters.map(peerOf) ?? [],
    commit: raftNode?.commit ?? 0,
    applied: raftNode?.replica.index ?? 0,
    sessions: raftNode?.replica.sessions.size ?? 0,
    support: member.compatibility.own,
    agreed: raftNode?.replica.agreed,
    raft: raftNode?.driver.raft.status(),
    isHibernating: raftNode?.hibernation.isAsleep ?? false,
    following: raftNode?.following,
    snapshots: snapshots === undefined ? {} : { ...snapshots.counts, isPending: snapshots.snapshotter.isPending },
    differences: raftNode?.history.comparison.found ?? [],
    commandsInDoubt: raftNode?.inDoubt.kept ?? [],
    commands: proposer.pending,
    reads: reads.pending,
    roles: Object.fromEntries(GROUP_ROLES.map((role) => [role, member.roles.ownVerdict(role).type])),
    secrets: { count: connections.secrets.all.length, peersWithoutFirst: connections.secrets.withoutFirst },
    bonds: connections.all.map(({ peer, status, machine, link, sinceUs }) => ({
      peer,
      status: shown(status),
      machine,
      sinceUs,
      queuedBytes: link.queuedBytes,
    })),
    predecessor: events.predecessor,
    rivals: member.health.splitBrain.rivals,
    counters: { ...events.counters },
  };
}

/** Keeps the names that `inspect()` has in released versions. */
function shown({ canVote, isHoldingBack, ...status }: MemberStatus): object {
  return {
    ...status,
    ...(isHoldingBack !== undefined && { isAsking: isHoldingBack }),
    role: status.role === "non-voter" ? "reader" : status.role,
    isEligible: canVote,
  };
}
