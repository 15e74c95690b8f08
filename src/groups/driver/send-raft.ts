import { LIMITS } from "../../env/index.ts";
import type { UniqueId } from "../../identity/index.ts";
import { bytesOf, type Envelope, type Heartbeat, type MemberId, type RaftMessage } from "../../raft/index.ts";
import type { IncarnationId } from "../../storage/index.ts";
import { peerOf } from "../log/member-id.ts";
import type { MemberConnections } from "../peers/member-connections.ts";
import type { SharedHeartbeatLinks } from "../peers/shared-heartbeat-links.ts";

export interface RaftSender {
  readonly self: MemberId;
  readonly incarnation: IncarnationId;
  readonly groupId: UniqueId;
  readonly connections: MemberConnections;
  readonly sharedLinks: SharedHeartbeatLinks;
  readonly timing: { readonly electionTimeoutMs: number };
  /** The number of groups on this node. */
  groupCount(): number;
  /** The group has been idle for a second. */
  isResting(): boolean;
}

/**
 * Sends the messages of one step in as few frames as possible. Skips a peer whose store is not the one that Raft
 * expects, or belongs to a different incarnation. Raft resends lost messages.
 *
 * A link that carries Raft messages is paced. If it holds a frame back, the frame's round goes ahead, so bulk data ends
 * no lease and starts no election.
 */
export function sendRaft(from: RaftSender, envelopes: readonly Envelope[]): void {
  const { self, incarnation, groupId, connections, sharedLinks, timing } = from;
  const mayShare = from.isResting() && envelopes.every(({ message }) => isHeartbeat(message));
  for (let start = 0, end = 0; start < envelopes.length; start = end) {
    end = endOfFrame(envelopes, start);
    const { to } = envelopes[start] as Envelope;
    const connection = connections.get(peerOf(to));
    if (connection?.member !== to || connection.status.incarnation !== incarnation) continue;
    const frame = connection.raftFrame(self, incarnation, envelopes.slice(start, end));
    if (mayShare && sharedLinks.send(groupId, connection, frame)) continue;
    connection.pace(timing.electionTimeoutMs, from.groupCount());
    connection.send(frame);
    const heartbeat = connection.link.heldBytes > 0 ? heartbeatOf(frame.messages) : undefined;
    if (heartbeat !== undefined) connection.sendHeartbeatAhead(self, incarnation, heartbeat);
  }
}

/** What the last of these messages says about its round, and nothing about the log. */
function heartbeatOf(messages: readonly RaftMessage[]): Heartbeat | undefined {
  const last = messages.findLast((message) => "round" in message);
  if (last === undefined) return undefined;
  const { type, term, round } = last;
  return { type: type === "append" || type === "snapshot" ? "heartbeat" : "heartbeat-reply", term, round };
}

/** A message of an idle group: an empty append to an up-to-date follower, or its reply. */
function isHeartbeat(message: RaftMessage): boolean {
  if (message.type === "append") return message.entries.length === 0 && message.prev.index === message.commit;
  return message.type === "append-reply" && message.conflict === undefined;
}

/**
 * Finds the end of the next frame, which holds messages to one member, up to the size of one append. One step may fill
 * a follower's whole window, and on a slow link the first entries should commit before the last have arrived.
 *
 * @returns the index at which the next frame starts
 */
function endOfFrame(envelopes: readonly Envelope[], start: number): number {
  const { to, message } = envelopes[start] as Envelope;
  let bytes = sizeOf(message);
  let end = start + 1;
  for (; end < envelopes.length && end - start < LIMITS.raftMessagesMax; end++) {
    const next = envelopes[end] as Envelope;
    bytes += sizeOf(next.message);
    if (next.to !== to || bytes > LIMITS.appendBytesMax) break;
  }
  return end;
}

function sizeOf(message: RaftMessage): number {
  let bytes = 0;
  if (message.type === "append") for (const entry of message.entries) bytes += bytesOf(entry);
  return bytes;
}
