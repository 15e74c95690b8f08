import { type Clock, LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { isAboutNames } from "./handshake.ts";

/** A rejection or hello stays valid this long, because the group still exists while the other member restarts. */
export const REFUSED_US = 60_000_000;

/**
 * Appended to the rejection reason if the rejecting member has no incarnation. Peers match this text.
 */
export const NO_GROUP_YET = " (its group has not formed)";

export interface RejectedMember {
  readonly peer: PeerId;
  /**
   * - `refusing`: the member's `require` recently rejected this node, or their state machines differ.
   * - `serving`: this node recently rejected the member, whose group has formed.
   * - `unheard`: this node rejects the member, which has sent no recent hello. Only a hello shows whether a member
   *   serves the group.
   * - `undecided`: one side has not evaluated `require` for the other yet.
   */
  readonly why: "refusing" | "serving" | "unheard" | "undecided";
  /** The rejecting member has no incarnation, so the rejection expires when it leaves. */
  readonly hasNoGroup?: boolean;
  /** Set if the cause is the state machines. The text says how they differ. */
  readonly mismatch?: string;
}

/**
 * Tracks members that a `require` rule or a different state machine separates from this node. This node must not form
 * the group while one of them may be serving it.
 */
export class FormationBlockers {
  readonly #clock: Clock;
  readonly #refusingUs = new Map<PeerId, number>();
  /**
   * Rejections by members without an incarnation. They hold no data, so they count only while the member is advertised.
   */
  readonly #refusingWithoutGroupUs = new Map<PeerId, number>();
  readonly #servingUs = new Map<PeerId, number>();
  /** The time of the last hello from each member that this node rejects. */
  readonly #heardUs = new Map<PeerId, number>();
  readonly #mismatches = new Map<
    PeerId,
    { readonly atUs: number; readonly text: string; readonly hasNoGroup: boolean }
  >();

  readonly #expect: number;

  /** @param expect - the number of members that this node needs to form the group */
  constructor(clock: Clock, expect = 1) {
    this.#expect = expect;
    this.#clock = clock;
  }

  /** @param refused - the advertised members that this node rejects */
  keptApart(refused: readonly PeerId[], isAdvertised: (peer: PeerId) => boolean): readonly RejectedMember[] {
    const withoutGroup = this.#recentPeers(this.#refusingWithoutGroupUs).filter(
      (peer) => isAdvertised(peer) && !this.#refusingUs.has(peer),
    );
    const heard = new Set(this.#recentPeers(this.#heardUs));
    return [
      ...this.#membersWithOtherMachine(isAdvertised),
      ...this.#recentPeers(this.#refusingUs).map((peer): RejectedMember => ({ peer, why: "refusing" })),
      ...withoutGroup.map((peer): RejectedMember => ({ peer, why: "refusing", hasNoGroup: true })),
      ...this.#recentPeers(this.#servingUs).map((peer): RejectedMember => ({ peer, why: "serving" })),
      ...refused.filter((peer) => !heard.has(peer)).map((peer): RejectedMember => ({ peer, why: "unheard" })),
    ];
  }

  onRefusedBy(peer: PeerId, reason: string): void {
    this.#recordPeer(reason.endsWith(NO_GROUP_YET) ? this.#refusingWithoutGroupUs : this.#refusingUs, peer);
  }

  /**
   * Called with the hello of a member that this node rejects.
   *
   * @param isOpen - its incarnation accepts commands
   */
  onRefusedHello(peer: PeerId, isOpen: boolean): void {
    this.#recordPeer(this.#heardUs, peer);
    if (isOpen) this.#recordPeer(this.#servingUs, peer);
  }

  /**
   * Called when either side rejects the other's state machine.
   *
   * @param hasNoGroup - the peer has no incarnation
   */
  onOtherMachine(peer: PeerId, reason: string, hasNoGroup: boolean): void {
    if (!this.#mismatches.has(peer) && this.#mismatches.size >= LIMITS.memberConnectionsMax) return;
    // The reason may come from the peer, so it is reduced to one line.
    const text = reason.replace(/\p{Cc}/gu, " ");
    this.#mismatches.set(peer, { atUs: this.#clock.monotonicUs(), text, hasNoGroup });
  }

  onConnected(peer: PeerId): void {
    this.#mismatches.delete(peer);
    this.#refusingUs.delete(peer);
    this.#refusingWithoutGroupUs.delete(peer);
    this.#servingUs.delete(peer);
    this.#heardUs.delete(peer);
  }

  #membersWithOtherMachine(isAdvertised: (peer: PeerId) => boolean): readonly RejectedMember[] {
    const apart: RejectedMember[] = [];
    for (const [peer, { atUs, text, hasNoGroup }] of this.#mismatches) {
      if (this.#clock.monotonicUs() - atUs > REFUSED_US) this.#mismatches.delete(peer);
      else if (!hasNoGroup || isAdvertised(peer)) apart.push({ peer, why: "refusing", hasNoGroup, mismatch: text });
    }
    // Of two sides without a group, at most one can have `expect` members while the other has fewer, so a few
    // misconfigured nodes need not block it.
    const isOtherSide = ({ hasNoGroup, mismatch = "" }: RejectedMember): boolean =>
      hasNoGroup === true && isAboutNames(mismatch);
    return apart.filter(isOtherSide).length < this.#expect ? apart.filter((member) => !isOtherSide(member)) : apart;
  }

  #recordPeer(timesUs: Map<PeerId, number>, peer: PeerId): void {
    if (timesUs.has(peer) || timesUs.size < LIMITS.memberConnectionsMax) timesUs.set(peer, this.#clock.monotonicUs());
  }

  #recentPeers(timesUs: Map<PeerId, number>): readonly PeerId[] {
    if (timesUs.size === 0) return [];
    const nowUs = this.#clock.monotonicUs();
    for (const [peer, atUs] of timesUs) if (nowUs - atUs > REFUSED_US) timesUs.delete(peer);
    return [...timesUs.keys()];
  }
}
