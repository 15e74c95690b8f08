import type { PeerId } from "../../identity/index.ts";
import type { Entry, Index, MemberId, Raft, Term } from "../../raft/index.ts";
import { votersOf } from "../log/entry-codec.ts";
import { encodeJoinOrder, joinOrderIn, LISTED_MAX } from "../log/join-order-record.ts";
import { peerOf } from "../log/member-id.ts";

/**
 * No peer is added while this many listed ones are present. A full list then drops only peers from its second half, so
 * a restart costs no early rank.
 */
const PRESENT_MAX = LISTED_MAX / 2;

type Log = Pick<Raft, "base" | "commit" | "entry" | "entriesFrom" | "snapshot" | "term" | "voters">;

/**
 * The order in which the peers with a disk first joined the group. The leader records it in the log, so that it
 * outlasts leaders and restarts and depends on no clock. Snapshots have no space for it, so the leader repeats the
 * record once a snapshot covers it.
 */
export class JoinOrder {
  readonly #raft: Log;
  #peers: readonly PeerId[] = [];
  /** The index of the last committed record. 0 if there is none. */
  #recordIndex: Index = 0;
  /** The term in which this member appended a record that is not committed yet. */
  #pendingIn: Term | undefined;

  constructor(raft: Log) {
    this.#raft = raft;
    // The entries that the stored snapshot covers are not committed again.
    const { base, commit } = raft;
    if (commit > base.index) this.onCommitted(raft.entriesFrom(base.index + 1, commit, Number.MAX_SAFE_INTEGER));
  }

  /** 0 for the peer that joined first. All unlisted peers share the last rank. */
  rankOf(peer: PeerId): number {
    const rank = this.#peers.indexOf(peer);
    return rank < 0 ? LISTED_MAX : rank;
  }

  /** Followers read the records too, because their logs may be compacted before they lead. */
  onCommitted(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const peers = joinOrderIn(entry);
      if (peers === undefined) continue;
      this.#peers = peers;
      this.#recordIndex = entry.index;
      this.#pendingIn = undefined;
    }
  }

  /**
   * The record that the leader must append now, if any. It must have committed an entry in this term.
   *
   * @param present - the connected members that have a disk and may vote, the leader included
   */
  takeRecord(present: readonly MemberId[]): Uint8Array | undefined {
    const { voters, snapshot, term } = this.#raft;
    const isFirst = this.#recordIndex === 0;
    // Votes cannot move until there is a learner.
    if (this.#pendingIn === term || (isFirst && present.every((member) => voters.includes(member)))) return undefined;
    const peers = withNewcomers(isFirst ? this.#earliestKnown() : this.#peers, present.map(peerOf));
    if (peers === this.#peers && this.#recordIndex > (snapshot?.index ?? 0)) return undefined;
    this.#pendingIn = term;
    return encodeJoinOrder(peers);
  }

  /** The initial members if the log still names them, and then the current voters. */
  #earliestKnown(): readonly PeerId[] {
    const { base, voters } = this.#raft;
    const genesis = base.index === 0 ? this.#raft.entry(1) : undefined;
    return [...new Set([...((genesis && votersOf(genesis)) ?? []), ...voters].map(peerOf))];
  }
}

/**
 * Appends the unlisted peers. A full list drops its last absent one for each. Returns `listed` itself if nothing
 * changes.
 */
function withNewcomers(listed: readonly PeerId[], present: readonly PeerId[]): readonly PeerId[] {
  let peers = listed;
  const newcomers = present.filter((peer) => !listed.includes(peer));
  const free = Math.max(0, PRESENT_MAX - (present.length - newcomers.length));
  for (const newcomer of newcomers.slice(0, free)) {
    const dropped = peers.length < LISTED_MAX ? undefined : peers.findLast((peer) => !present.includes(peer));
    peers = [...peers.filter((peer) => peer !== dropped), newcomer];
  }
  return peers;
}
