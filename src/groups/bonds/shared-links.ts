import { LIMITS } from "../../env/index.ts";
import type { PeerId, UniqueId } from "../../identity/index.ts";
import { DecodeError } from "../../wire/index.ts";
import type { Bond } from "./bond.ts";
import type { BondFrame } from "./frames.ts";

/** Features that a node announces in the hello of a link, as bits. */
export const GROUP_FEATURE = {
  /** The node accepts heartbeats of its other groups over this link. */
  sharedHeartbeats: 1,
  /** The node accepts links over a carrier, which is one connection for several links. */
  carrier: 2,
  /** The node removes a lost voter if an operator asks for it. */
  removal: 4,
  /** The node knows `require` of groups, and waits while a member has not judged it. */
  roles: 8,
  /** The member adds the history's base to the term that it reports to the application. Since 0.3.0. */
  termBase: 16,
} as const;

/** A link with a longer queue carries no heartbeats of other groups, since they could come too late. */
const QUEUED_BYTES_MAX = 65_536;
/** After so many unanswered heartbeats the shared link may be dead. The next one takes the group's own link, before an election timeout ends. */
const UNANSWERED_MAX = 2;

type RaftFrame = BondFrame & { readonly type: "raft" };

/** A group's connection with a peer, as the other groups of this node use it. */
export interface SharedBond {
  readonly group: UniqueId;
  readonly bond: Bond;
  /** Nothing changed in this group for a second, and nothing is pending. */
  isResting(): boolean;
  onFrame(frame: RaftFrame): void;
}

/**
 * Sends the heartbeats of all idle groups of this node over one link for each peer.
 *
 * Two nodes have a link for each group that they share, so that no group waits for another one. Heartbeats over hundreds of links would keep a node
 * busy. So those of idle groups go over the link of one of them, and leave in one write.
 */
export class SharedLinks {
  readonly #byPeer = new Map<PeerId, Map<UniqueId, SharedBond>>();
  readonly #dialledUs = new Map<PeerId, number>();
  readonly #listeners = new Set<(peer: PeerId) => void>();
  /** Groups that this node is in, and the ids under which their observers are found. */
  readonly #groups = new Map<UniqueId, UniqueId>();
  readonly #ownConnectionsMax: number;

  /** @param ownConnectionsMax - how many groups that two nodes share get a connection each */
  constructor(ownConnectionsMax: number = LIMITS.ownConnectionsMax) {
    this.#ownConnectionsMax = ownConnectionsMax;
  }

  enter(group: UniqueId, observers: UniqueId): void {
    this.#groups.set(group, observers);
  }

  leave(group: UniqueId): void {
    this.#groups.delete(group);
  }

  /**
   * True if the link of this group shares a connection with others. The first few groups have one each, so that none of them waits for another one.
   *
   * @param advertised - the ids that the peer advertises
   */
  isCarried(group: UniqueId, advertised: readonly UniqueId[]): boolean {
    let before = 0;
    for (const [other, observers] of this.#groups) {
      if (before >= this.#ownConnectionsMax) break;
      if (other < group && (advertised.includes(other) || advertised.includes(observers))) before++;
    }
    return before >= this.#ownConnectionsMax;
  }

  /** Calls `listener` for each peer that made a link with this node. @returns a function that ends this */
  onDialled(listener: (peer: PeerId) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Adds a group's connection. It replaces the former one of this group with the same peer. */
  add(shared: SharedBond): void {
    const { group, bond } = shared;
    const bonds = this.#byPeer.get(bond.peer) ?? new Map<UniqueId, SharedBond>();
    this.#byPeer.set(bond.peer, bonds);
    bonds.set(group, shared);
    if (bond.link.isInitiator) return;
    this.#dialledUs.set(bond.peer, bond.sinceUs);
    for (const listener of this.#listeners) listener(bond.peer);
  }

  remove(group: UniqueId, bond: Bond): void {
    const bonds = this.#byPeer.get(bond.peer);
    if (bonds?.get(group)?.bond !== bond) return;
    bonds.delete(group);
    if (bonds.size > 0) return;
    this.#byPeer.delete(bond.peer);
    this.#dialledUs.delete(bond.peer);
  }

  /** When this peer last made a link with this node, on the monotonic clock. `-Infinity` if it has none. */
  lastDialledUs(peer: PeerId): number {
    return this.#dialledUs.get(peer) ?? Number.NEGATIVE_INFINITY;
  }

  /**
   * Sends a heartbeat of an idle group, or the answer to one, over another group's link.
   *
   * @returns false if no such link can be used, so that the caller takes the group's own
   */
  send(group: UniqueId, bond: Bond, { binding, messages }: RaftFrame): boolean {
    const { unansweredShared, wasHeardShared } = bond;
    const isAnswer = messages.every(({ type }) => type === "append-reply");
    if (isAnswer ? !wasHeardShared : unansweredShared >= UNANSWERED_MAX) return false;
    const shared = this.#restingWith(bond.peer);
    if (shared === undefined || shared.group === group) return false;
    if (!isAnswer) bond.unansweredShared++;
    shared.bond.send({ type: "shared-raft", group, binding, messages });
    return true;
  }

  /** Hands a frame that came over another group's link to its group. A group that is not connected to the peer ignores it. */
  deliver(peer: PeerId, { group, binding, messages }: BondFrame & { readonly type: "shared-raft" }): void {
    const shared = this.#byPeer.get(peer)?.get(group);
    if (shared?.bond.isOpen !== true) return;
    shared.bond.noteHeard(true);
    try {
      shared.onFrame({ type: "raft", binding, messages });
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause;
      void shared.bond.close(cause.closeCode, cause.message);
    }
  }

  #restingWith(peer: PeerId): SharedBond | undefined {
    for (const shared of this.#byPeer.get(peer)?.values() ?? []) if (mayShare(shared)) return shared;
    return undefined;
  }
}

function mayShare({ bond, isResting }: SharedBond): boolean {
  const { features, queuedBytes } = bond.link;
  const canRead = (features & GROUP_FEATURE.sharedHeartbeats) !== 0;
  return canRead && bond.isOpen && queuedBytes < QUEUED_BYTES_MAX && isResting();
}
