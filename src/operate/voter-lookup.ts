import { isLabelOf, labelPeers, type PeerDirectory } from "../discovery/index.ts";
import { type JoinedMember, type KnownVoters, peerOf } from "../groups/index.ts";
import type { PeerId } from "../identity/index.ts";
import type { MemberId } from "../raft/index.ts";
import { OperatorError } from "./messages.ts";

/** The minimum length of an id prefix. */
const ID_DIGITS_MIN = 6;

export interface Voters {
  readonly directory: PeerDirectory;
  readonly knownVoters: KnownVoters;
}

/** A voter of a group, as this node knows it. */
export interface VoterReport {
  readonly id: PeerId;
  readonly name: string;
  /** The name, with a port or a short id if several voters share it. */
  readonly label?: string | undefined;
  readonly address?: string | undefined;
  readonly isThisNode: boolean;
  readonly isConnected: boolean;
  /** The wall clock at the last sign of life of a voter that is not connected. */
  readonly heardMs?: number | undefined;
  /** What a new node has of a voter that is not connected. `identity`: it has a different store. */
  readonly newNodeHas?: "address" | "name" | "identity" | undefined;
  /** The last entry of its log, if it is connected. */
  readonly last?: { readonly index: number; readonly term: number } | undefined;
}

/** Sorted by name. */
export function reportVoters({ directory, knownVoters }: Voters, { member }: JoinedMember): readonly VoterReport[] {
  const voters = member.raftNode?.voters ?? [];
  const reports = voters.map((voter) => {
    const id = peerOf(voter);
    const isThisNode = id === directory.selfId;
    const entry = isThisNode ? directory.self : (directory.get(id) ?? knownVoters.get(id));
    const connection = member.connections.get(id);
    // A peer that lost its store is connected as another member, which is not the voter.
    const isConnected = isThisNode || connection?.member === voter;
    return {
      id,
      name: entry?.name ?? "",
      address: entry?.addresses[0],
      isThisNode,
      isConnected,
      heardMs: isConnected ? undefined : knownVoters.get(id)?.heardMs,
      ...(!isConnected && { newNodeHas: newNodeOf(member, voter) }),
      last: isThisNode ? member.status().last : isConnected ? connection?.status.last : undefined,
    };
  });
  const labels = labelPeers(reports);
  return reports
    .map((voter) => ({ ...voter, label: labels.get(voter.id) }))
    .sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
}

function newNodeOf(member: JoinedMember["member"], voter: MemberId): VoterReport["newNodeHas"] {
  const hasNewStore = member.isOnDisk && member.connections.get(peerOf(voter)) !== undefined;
  return hasNewStore ? "identity" : member.health.resemblanceTo(voter);
}

/** The name of a voter in a sentence. */
export function nameOf({ id, name, label }: Pick<VoterReport, "id" | "name" | "label">): string {
  return label ?? (name || id.slice(0, 10));
}

/**
 * Finds a voter by its name or label, its address, or the beginning of its id.
 *
 * @throws OperatorError
 */
export function findVoter(voters: readonly VoterReport[], text: string): VoterReport {
  const isMeant = ({ id, name, address }: VoterReport): boolean =>
    isLabelOf({ id, name, address }, text) || address === text || (text.length >= ID_DIGITS_MIN && id.startsWith(text));
  const [found, ...others] = voters.filter(isMeant);
  if (found !== undefined && others.length === 0) return found;
  const reason = found === undefined ? `no voter is called \`${text}\`` : `several voters are called \`${text}\``;
  const all = voters.map((voter) => `${nameOf(voter)} (${voter.address ?? voter.id})`).join(", ");
  throw new OperatorError("no-voter", `${reason}. The voters are ${all}`);
}
