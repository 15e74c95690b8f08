import type { PeerDirectory } from "../../discovery/index.ts";
import { backoffMs, type Env } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { Bond } from "./bond.ts";
import { DISTANCE_MAX, type MemberStatus } from "./status.ts";

/** An observer dials peers until it has this many connections of its own. */
const WANTED = 4;
/** It goes on to this many while none of them leads to a voter. */
const WANTED_MAX = 8;
/** With this maximum reached, and still no way to a voter, it replaces one connection this often. */
const EXCHANGE_US = 2_000_000;
/** An observer waits this long before it dials a member again that had no room. */
const CROWDED_MS = { firstMs: 60_000, maxMs: 60_000 };
const RETRY_MS = { firstMs: 100, maxMs: 5_000 };
/** A connection with the leader is closed after it was not needed for this long. */
const IDLE_US = 10_000_000;
/** Failed peers that are remembered. */
const SHUNNED_MAX = 1_024;

/** The id under which observers advertise a group. It differs from the group's own id, so that members do not dial thousands of observers. */
export function observersOf(group: UniqueId): UniqueId {
  return UniqueId.derive(group, "observers");
}

export interface ObserverPeersOptions {
  readonly env: Env;
  readonly selfId: PeerId;
  readonly group: UniqueId;
  readonly directory: PeerDirectory;
  readonly status: () => MemberStatus;
  readonly bonds: () => readonly Bond[];
  /** Default: all peers are. */
  readonly isAdmitted?: (peer: PeerId) => boolean;
  /** Peers that are being dialled. */
  readonly trying: () => ReadonlySet<PeerId>;
}

interface FailedPeer {
  readonly untilUs: number;
  readonly failures: number;
  /** It had no room for a lasting connection. If it leads, it may still accept one for commands and strong reads. */
  readonly mayVisit: boolean;
}

/**
 * Chooses the members that an observer connects to. They are few, so that thousands of observers cost no member much.
 *
 * One of them is a voter that does not lead, if one has room. The rest may be any members, other observers too. So observers form a tree below the
 * voters, with some links across. An observer connects to the leader when it has something to send there, and disconnects when it had nothing for a
 * while.
 */
export class ObserverPeers {
  readonly #o: ObserverPeersOptions;
  readonly #failedPeers = new Map<PeerId, FailedPeer>();
  #exchangedUs = 0;
  #leader: { readonly peer: PeerId; readonly wantedUs: number } | undefined;
  /** The leader that is being dialled for a visit. */
  #visited: PeerId | undefined;

  constructor(options: ObserverPeersOptions) {
    this.#o = options;
  }

  /** Called when there is something to send to this leader. */
  visit(leader: PeerId): void {
    this.#leader = { peer: leader, wantedUs: this.#nowUs() };
  }

  onBonded(peer: PeerId): void {
    this.#failedPeers.delete(peer);
    if (this.#visited === peer) this.#visited = undefined;
  }

  onFailed(peer: PeerId, isCrowded: boolean): void {
    const failures = (this.#failedPeers.get(peer)?.failures ?? 0) + 1;
    const mayVisit = isCrowded && this.#visited !== peer;
    const untilUs = this.#nowUs() + 1_000 * backoffMs(failures, mayVisit ? CROWDED_MS : RETRY_MS, this.#o.env.random);
    if (this.#visited === peer) this.#visited = undefined;
    if (this.#failedPeers.size >= SHUNNED_MAX) this.#failedPeers.clear();
    this.#failedPeers.set(peer, { untilUs, failures, mayVisit });
  }

  /** The peer to dial next. Undefined if none is needed now. */
  next(): PeerId | undefined {
    const bonds = this.#o.bonds();
    const trying = this.#o.trying();
    const isKnown = (peer: PeerId): boolean => trying.has(peer) || bonds.some((bond) => bond.peer === peer);
    const leader = this.#isVisiting ? this.#leader?.peer : undefined;
    if (leader !== undefined && !isKnown(leader) && (this.#isFree(leader) || this.#failedPeers.get(leader)?.mayVisit)) {
      this.#visited = leader;
      return leader;
    }

    const own = this.#o.status();
    const chosen = bonds.filter(isOwnDial).length + trying.size;
    const hasWay = bonds.some((bond) => leadsToVoter(bond.status, own));
    const needsVoter = !bonds.some((bond) => bond.peer !== own.leader && isVoterFor(bond.status, own));
    const leaderHere = bonds.some(({ peer }) => peer === own.leader);
    if (chosen >= WANTED_MAX || (chosen >= WANTED && hasWay && !(needsVoter && leaderHere))) return undefined;
    const isOpenTo = (peer: PeerId): boolean =>
      peer !== own.leader && peer !== this.#o.selfId && !isKnown(peer) && this.#isFree(peer);
    const members = this.#idsIn(this.#o.group).filter(isOpenTo);
    const isAsking = [...trying].some((peer) => this.#isMember(peer));
    if (needsVoter && !isAsking && members.length > 0) return this.#pick(members);
    if (chosen >= WANTED && hasWay) return undefined;
    const all = [...members, ...this.#idsIn(observersOf(this.#o.group)).filter(isOpenTo)];
    return this.#pick(all);
  }

  /** A connection to close. Undefined if all may stay for now. */
  nextToClose(): Bond | undefined {
    const bonds = this.#o.bonds();
    const own = this.#o.status();
    const nowUs = this.#nowUs();
    const leader = bonds.find(({ peer }) => peer === own.leader);
    const isIdle = leader !== undefined && !this.#isVisiting && nowUs - leader.sinceUs > IDLE_US;
    // An observer at a distance above 1 fetches its entries from another member than the leader.
    if (isIdle && (own.distance > 1 || bonds.some((bond) => bond !== leader && isVoterFor(bond.status, own))))
      return leader;
    const chosen = bonds.filter(isOwnDial);
    const isStuck = chosen.length >= WANTED_MAX && !bonds.some((bond) => leadsToVoter(bond.status, own));
    if (!isStuck || nowUs - this.#exchangedUs < EXCHANGE_US) return undefined;
    this.#exchangedUs = nowUs;
    return this.#pick(chosen);
  }

  get #isVisiting(): boolean {
    return this.#leader !== undefined && this.#nowUs() - this.#leader.wantedUs <= IDLE_US;
  }

  #isFree(peer: PeerId): boolean {
    return (this.#failedPeers.get(peer)?.untilUs ?? 0) <= this.#nowUs();
  }

  #isMember(peer: PeerId): boolean {
    return this.#o.directory.get(peer)?.groups.includes(this.#o.group) === true;
  }

  #pick<T>(items: readonly T[]): T | undefined {
    return items.length > 0 ? items[this.#o.env.random.below(items.length)] : undefined;
  }

  #idsIn(group: UniqueId): PeerId[] {
    const { directory, isAdmitted = () => true } = this.#o;
    return directory
      .inGroup(group)
      .map(({ id }) => id)
      .filter(isAdmitted);
  }

  #nowUs(): number {
    return this.#o.env.clock.monotonicUs();
  }
}

/** True if this observer dialled it. Incoming connections do not count, however many there are. */
function isOwnDial({ link }: Bond): boolean {
  return link.isInitiator;
}

/**
 * True if committed entries can come from this peer: it has a way to a voter that does not lead through this observer. Before this observer has
 * joined an incarnation, a possible founder counts too.
 */
function leadsToVoter(status: MemberStatus, own: MemberStatus): boolean {
  if (own.incarnation === undefined) return status.isEligible || status.distance < DISTANCE_MAX;
  return status.incarnation === own.incarnation && status.distance < DISTANCE_MAX && status.distance <= own.distance;
}

function isVoterFor(status: MemberStatus, own: MemberStatus): boolean {
  if (own.incarnation === undefined) return status.isEligible;
  return status.incarnation === own.incarnation && status.role === "voter";
}
