import type { PeerDirectory } from "../../discovery/index.ts";
import { backoffMs, type Env } from "../../env/index.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import type { MemberConnection } from "./member-connection.ts";
import { DISTANCE_MAX, type MemberStatus } from "./member-status-codec.ts";

/** An observer dials peers until it has this many outgoing connections. */
const WANTED = 4;
/** An observer keeps dialling up to this many while none of them leads to a voter. */
const WANTED_MAX = 8;
/** At that maximum, and still without a path to a voter, it replaces one connection this often. */
const EXCHANGE_US = 2_000_000;
/** An observer waits this long before redialling a member that had no free slot. */
const CROWDED_MS = { firstMs: 60_000, maxMs: 60_000 };
const RETRY_MS = { firstMs: 100, maxMs: 5_000 };
/** The connection to the leader is closed after being idle this long. */
const IDLE_US = 10_000_000;
/** Maximum failed peers remembered. */
const AVOIDED_MAX = 1_024;

/**
 * The id under which observers advertise a group. It differs from the group's own id, so that members do not dial
 * thousands of observers.
 */
export function observersOf(group: UniqueId): UniqueId {
  return UniqueId.derive(group, "observers");
}

export interface ObserverPeersOptions {
  readonly env: Env;
  readonly selfId: PeerId;
  readonly group: UniqueId;
  readonly directory: PeerDirectory;
  readonly status: () => MemberStatus;
  readonly connections: () => readonly MemberConnection[];
  /** Default: all peers are admitted. */
  readonly isAdmitted?: (peer: PeerId) => boolean;
  /** Peers that are being dialled. */
  readonly trying: () => ReadonlySet<PeerId>;
}

interface FailedPeer {
  readonly untilUs: number;
  readonly failures: number;
  /**
   * The peer had no slot for a lasting connection. If it is the leader, it may still accept one for commands and strong
   * reads.
   */
  readonly mayVisit: boolean;
}

/**
 * Chooses the few members that an observer connects to, so that thousands of observers put little load on any one
 * member. One is a voter other than the leader, if one has a free slot. The rest may be any members, including
 * observers, so observers form a tree below the voters with some cross links. An observer connects to the leader only
 * when it has something to send, and disconnects after an idle period.
 */
export class ObserverPeers {
  readonly #options: ObserverPeersOptions;
  readonly #failedPeers = new Map<PeerId, FailedPeer>();
  #exchangedUs = 0;
  #leader: { readonly peer: PeerId; readonly wantedUs: number } | undefined;
  /** The member with which an interrupted copy of a snapshot could resume. */
  source: PeerId | undefined;
  /** The leader that is being dialled for a temporary connection. */
  #visited: PeerId | undefined;

  constructor(options: ObserverPeersOptions) {
    this.#options = options;
  }

  /** Called when there is something to send to this leader. */
  visit(leader: PeerId): void {
    this.#leader = { peer: leader, wantedUs: this.#nowUs() };
  }

  onConnected(peer: PeerId): void {
    this.#failedPeers.delete(peer);
    if (this.#visited === peer) this.#visited = undefined;
  }

  onFailed(peer: PeerId, isCrowded: boolean): void {
    const failures = (this.#failedPeers.get(peer)?.failures ?? 0) + 1;
    const mayVisit = isCrowded && this.#visited !== peer;
    const untilUs =
      this.#nowUs() + 1_000 * backoffMs(failures, mayVisit ? CROWDED_MS : RETRY_MS, this.#options.env.random);
    if (this.#visited === peer) this.#visited = undefined;
    if (this.#failedPeers.size >= AVOIDED_MAX) this.#failedPeers.clear();
    this.#failedPeers.set(peer, { untilUs, failures, mayVisit });
  }

  /** The peer to dial next. Undefined if none is needed now. */
  next(): PeerId | undefined {
    const connections = this.#options.connections();
    const trying = this.#options.trying();
    const isKnown = (peer: PeerId): boolean =>
      trying.has(peer) || connections.some((connection) => connection.peer === peer);
    const leader = this.#needsLeaderLink ? this.#leader?.peer : undefined;
    if (
      leader !== undefined &&
      !isKnown(leader) &&
      (this.#isBackoffOver(leader) || this.#failedPeers.get(leader)?.mayVisit)
    ) {
      this.#visited = leader;
      return leader;
    }

    const { source } = this;
    const isListed = source !== undefined && this.#options.directory.get(source) !== undefined;
    if (isListed && !isKnown(source) && this.#isBackoffOver(source)) return source;

    const own = this.#options.status();
    const chosen = connections.filter(isOwnDial).length + trying.size;
    const hasWay = connections.some((connection) => leadsToVoter(connection.status, own));
    const needsVoter = !connections.some(
      (connection) => connection.peer !== own.leader && isVoterFor(connection.status, own),
    );
    const leaderHere = connections.some(({ peer }) => peer === own.leader);
    if (chosen >= WANTED_MAX || (chosen >= WANTED && hasWay && !(needsVoter && leaderHere))) return undefined;
    const isOpenTo = (peer: PeerId): boolean =>
      peer !== own.leader && peer !== this.#options.selfId && !isKnown(peer) && this.#isBackoffOver(peer);
    const members = this.#admittedPeersIn(this.#options.group).filter(isOpenTo);
    const isAsking = [...trying].some((peer) => this.#isMember(peer));
    if (needsVoter && !isAsking && members.length > 0) return this.#pickRandom(members);
    if (chosen >= WANTED && hasWay) return undefined;
    const all = [...members, ...this.#admittedPeersIn(observersOf(this.#options.group)).filter(isOpenTo)];
    return this.#pickRandom(all);
  }

  /** The next connection to close, or undefined if all may stay. */
  nextToClose(): MemberConnection | undefined {
    const connections = this.#options.connections();
    const own = this.#options.status();
    const nowUs = this.#nowUs();
    const leader = connections.find(({ peer }) => peer === own.leader);
    const isIdle = leader !== undefined && !this.#needsLeaderLink && nowUs - leader.sinceUs > IDLE_US;
    // An observer at a distance above 1 fetches its entries from a member other than the leader.
    if (
      isIdle &&
      (own.distance > 1 ||
        connections.some((connection) => connection !== leader && isVoterFor(connection.status, own)))
    )
      return leader;
    const chosen = connections.filter(isOwnDial);
    const isStuck =
      chosen.length >= WANTED_MAX && !connections.some((connection) => leadsToVoter(connection.status, own));
    if (!isStuck || nowUs - this.#exchangedUs < EXCHANGE_US) return undefined;
    this.#exchangedUs = nowUs;
    return this.#pickRandom(chosen);
  }

  get #needsLeaderLink(): boolean {
    return this.#leader !== undefined && this.#nowUs() - this.#leader.wantedUs <= IDLE_US;
  }

  #isBackoffOver(peer: PeerId): boolean {
    return (this.#failedPeers.get(peer)?.untilUs ?? 0) <= this.#nowUs();
  }

  #isMember(peer: PeerId): boolean {
    return this.#options.directory.get(peer)?.groups.includes(this.#options.group) === true;
  }

  #pickRandom<T>(items: readonly T[]): T | undefined {
    return items.length > 0 ? items[this.#options.env.random.below(items.length)] : undefined;
  }

  #admittedPeersIn(group: UniqueId): PeerId[] {
    const { directory, isAdmitted = () => true } = this.#options;
    return directory
      .inGroup(group)
      .map(({ id }) => id)
      .filter(isAdmitted);
  }

  #nowUs(): number {
    return this.#options.env.clock.monotonicUs();
  }
}

/** True if this observer dialled it. Incoming connections do not count, however many there are. */
function isOwnDial({ link }: MemberConnection): boolean {
  return link.isInitiator;
}

/**
 * True if this peer can supply committed entries, because it has a path to a voter that does not pass through this
 * observer. Until this observer has joined an incarnation, a potential initial member counts too.
 */
function leadsToVoter(status: MemberStatus, own: MemberStatus): boolean {
  if (own.incarnation === undefined) return status.canVote || status.distance < DISTANCE_MAX;
  return status.incarnation === own.incarnation && status.distance < DISTANCE_MAX && status.distance <= own.distance;
}

function isVoterFor(status: MemberStatus, own: MemberStatus): boolean {
  if (own.incarnation === undefined) return status.canVote;
  return status.incarnation === own.incarnation && status.role === "voter";
}
