import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import { DialError, isProofOfEnd } from "../../transport/index.ts";
import { CLOSE, type LinkClose } from "../../wire/index.ts";
import { peerOf } from "../log/member-id.ts";
import { LOST_REPORTED_MAX } from "../peers/frames.ts";
import type { MemberConnection } from "../peers/member-connection.ts";

/**
 * Tracks in-memory members whose processes have exited. Their votes and logs are permanently lost, so the group need
 * not wait for them as it does for a member that is only unreachable.
 *
 * A member counts as lost only with proof: it closed its connection gracefully, its address refuses connections, a
 * different peer answers there, or its peer has a different store. A timeout proves nothing, and a member that
 * reconnects is no longer lost. Members share this knowledge, because a new member never saw the lost ones.
 *
 * For example, B is killed, and the next dial fails with `ECONNREFUSED`, so B is lost. If B's host loses power instead,
 * dials time out, and B is only unreachable.
 */
export class LostMembers {
  readonly #onLost: (members: readonly MemberId[]) => void;
  /** The newest last. */
  readonly #lost = new Set<MemberId>();
  /** For each peer with an in-memory store, the member id that it last reported. */
  readonly #seen = new Map<PeerId, MemberId>();
  /** The members that were ever connected, the newest last. */
  readonly #met = new Set<MemberId>();
  /** The peers whose exit this member saw, even if it never knew their stores. The newest last. */
  readonly #exited = new Set<PeerId>();

  /** @param onLost - called with members that are newly known to be lost */
  constructor(onLost: (members: readonly MemberId[]) => void) {
    this.#onLost = onLost;
  }

  get all(): readonly MemberId[] {
    return [...this.#lost];
  }

  has(member: MemberId): boolean {
    return this.#lost.has(member);
  }

  /** True if the peer's process has provably exited, and no new one has connected. */
  hasExited(peer: PeerId): boolean {
    const member = this.#seen.get(peer);
    return this.#exited.has(peer) || (member !== undefined && this.#lost.has(member));
  }

  hasMet(member: MemberId): boolean {
    return this.#met.has(member);
  }

  /** True if this member was connected, and kept its store in memory. */
  isVolatile(member: MemberId): boolean {
    return this.#seen.get(peerOf(member)) === member;
  }

  onConnected(connection: MemberConnection): void {
    this.onStatus(connection);
    if (this.#lost.size > 0) connection.send({ type: "lost", members: this.all });
  }

  /** Notes the store that a peer has. */
  onStatus({ peer, member, status }: MemberConnection): void {
    // A firewall may have refused connections on its behalf, so that it was wrongly considered lost.
    this.#lost.delete(member);
    this.#exited.delete(peer);
    this.#met.add(member);
    if (this.#met.size > LIMITS.memberConnectionsMax) this.#met.delete(this.#met.keys().next().value as MemberId);
    const before = this.#seen.get(peer);
    if (before !== undefined && before !== member) this.record([before]);
    this.#seen.delete(peer);
    if (status.isVolatile) this.#seen.set(peer, member);
    if (this.#seen.size > LIMITS.memberConnectionsMax) this.#seen.delete(this.#seen.keys().next().value as PeerId);
  }

  onDisconnected({ peer }: MemberConnection, { by, code }: LinkClose): void {
    if (by === "peer" && code === CLOSE.gracefulShutdown) this.#markLost(peer);
  }

  /** Notes a failed dial to all addresses of a peer. */
  recordAttempt(peer: PeerId, error: Error): void {
    if (isProofOfEnd(error) || this.#isPredecessor(peer, error)) this.#markLost(peer);
  }

  /**
   * True if this node has taken over the address of a peer that it never met. The dial alone proves nothing, because
   * private addresses repeat, so another member must also have reported that peer as lost.
   */
  #isPredecessor(peer: PeerId, error: Error): boolean {
    return leadsToThisNode(error) && !this.#seen.has(peer) && this.all.some((member) => peerOf(member) === peer);
  }

  /** Records lost members, detected here or reported by another member. */
  record(members: readonly MemberId[]): void {
    const news = members.filter((member) => !this.#lost.has(member));
    if (news.length === 0) return;
    for (const member of news) this.#lost.add(member);
    for (const member of this.#lost) if (this.#lost.size > LOST_REPORTED_MAX) this.#lost.delete(member);
    this.#onLost(news);
  }

  #markLost(peer: PeerId): void {
    this.#exited.add(peer);
    if (this.#exited.size > LIMITS.memberConnectionsMax)
      this.#exited.delete(this.#exited.keys().next().value as PeerId);
    const member = this.#seen.get(peer);
    if (member !== undefined) this.record([member]);
  }
}

function leadsToThisNode(error: unknown): boolean {
  if (!(error instanceof DialError)) return false;
  return error.cause instanceof AggregateError ? error.cause.errors.every(leadsToThisNode) : error.failure === "self";
}
