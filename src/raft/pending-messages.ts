import type { AppendReply, Envelope, RaftMessage } from "./types.ts";

/**
 * Merges messages that wait for the same write. Only the newest message of each kind to each member is kept, because it
 * supersedes the earlier ones and Raft tolerates lost messages. This bounds their number, however long the write takes.
 */
export function mergePendingMessages(waiting: readonly Envelope[], later: readonly Envelope[]): Envelope[] {
  const kept = [...waiting];
  for (const envelope of later) {
    const at = kept.findIndex(({ to, message }) => to === envelope.to && kindOf(message) === kindOf(envelope.message));
    const [earlier] = at < 0 ? [] : kept.splice(at, 1);
    kept.push(earlier === undefined ? envelope : { ...envelope, message: cover(earlier.message, envelope.message) });
  }
  return kept;
}

/** A rejection requests entries and an acceptance confirms them, so neither replaces the other. */
function kindOf(message: RaftMessage): string {
  return isAccepted(message) ? "accepted" : message.type;
}

/** An acceptance holds for the whole term, so the later one inherits the higher index and round. */
function cover(earlier: RaftMessage, later: RaftMessage): RaftMessage {
  if (!isAccepted(earlier) || !isAccepted(later) || earlier.term !== later.term) return later;
  return { ...later, index: Math.max(earlier.index, later.index), round: Math.max(earlier.round, later.round) };
}

function isAccepted(message: RaftMessage): message is AppendReply & { readonly conflict: undefined } {
  return message.type === "append-reply" && message.conflict === undefined;
}
