import { describePeer } from "../../discovery/index.ts";
import { DEPLOY_QUIET_MS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import { CLOSE, type LinkClose } from "../../wire/index.ts";
import { peerOf } from "../log/member-id.ts";
import { type CatchUpState, catchUpStateOf, highestCommitOf } from "./catch-up-state.ts";
import type { DroppingLinks } from "./dropping-links.ts";
import type { HealthOptions } from "./health.ts";
import type { LastVoters } from "./last-voters.ts";
import { type MissingVoter, type OfflineView, voterLost } from "./offline-reason.ts";
import { type Resemblance, resemblanceOf } from "./replaced-voters.ts";
import { UnresponsiveVoters } from "./unresponsive-voters.ts";

/** A voter that closed gracefully is probably restarting, and one that has not been seen yet is about to start. */
export const RESTART_QUIET_MS = 5_000;
/** A broken connection is re-established within this time. */
const SILENT_QUIET_MS = 500;

interface VoterHealthOptions
  extends Pick<
    HealthOptions,
    | "env"
    | "timing"
    | "group"
    | "member"
    | "connections"
    | "directory"
    | "knownVoters"
    | "isObserver"
    | "lost"
    | "problems"
    | "events"
  > {
  readonly describe: (peer: PeerId) => string;
  readonly lastVoters: Pick<LastVoters, "newerThan">;
  readonly droppingLinks: Pick<DroppingLinks, "countOf">;
}

/**
 * Tracks which voters this member can reach, and reports the others. A missing voter is in one of three states:
 *
 * - Unreported: it is not in `#lost`.
 * - Reported: `voter-lost` is open. Only a member that reaches a majority, and is not an observer, reports it.
 * - Withdrawn: this member can no longer confirm the loss, so the problem is hidden without being logged as over.
 *
 * A voter leaves `#lost` only once it is reachable beyond doubt, or no longer votes. So a member that loses its own
 * quorum does not report that the others are back.
 *
 * The log of a member that is catching up may name voters that were replaced long ago, so that member reports none as
 * missing.
 */
export class VoterHealth {
  readonly #options: VoterHealthOptions;
  /** Voters that were reported as lost, and whether that problem is still open. */
  readonly #lost = new Map<PeerId, boolean>();
  /** How the connections to missing voters ended. */
  readonly #closed = new Map<PeerId, { readonly atUs: number; readonly isOrderly: boolean }>();
  readonly #silentVoters: UnresponsiveVoters;

  constructor(options: VoterHealthOptions) {
    this.#options = options;
    this.#silentVoters = new UnresponsiveVoters(options.env.clock, options.timing);
  }

  /** Set while this member is offline, although its group has a leader that serves. */
  get catchUp(): CatchUpState | undefined {
    const { member, connections, isObserver } = this.#options;
    const { raftNode } = member;
    if (raftNode === undefined || raftNode.isOnline) return undefined;
    const responsive = connections.all.filter((connection) => !this.#silentVoters.has(connection.member));
    return catchUpStateOf(raftNode, responsive, isObserver);
  }

  /**
   * The voters in this member's log. If those may be out of date while there is a leader, the connected members that
   * vote.
   */
  get all(): readonly MemberId[] {
    const { member, connections } = this.#options;
    const { raftNode } = member;
    if (raftNode === undefined) return [];
    if (!this.isLogOutdated || this.catchUp === undefined) return raftNode.voters;
    const others = connections.all
      .filter(({ status }) => status.incarnation === raftNode.incarnation && status.role === "voter")
      .map(({ member }) => member);
    return raftNode.role === "voter" && raftNode.leader !== undefined ? [raftNode.self, ...others] : others;
  }

  /** This member lacks committed entries, which may have replaced the voters that it cannot reach. */
  get isLogOutdated(): boolean {
    const { member, connections } = this.#options;
    const { raftNode } = member;
    if (raftNode === undefined || raftNode.isOnline) return false;
    if (raftNode.commit >= highestCommitOf(raftNode, connections.all)) return false;
    // Without a leader, the voters' commit indexes often differ by a few entries.
    if (raftNode.role === "voter" && this.catchUp === undefined) return false;
    return raftNode.voters.some((voter) => !this.isReachable(voter));
  }

  get count(): number {
    return this.all.length;
  }

  /** Voters that this node can reach, itself included. */
  get connectedCount(): number {
    return this.count - this.unreachable.length;
  }

  /** Voters that this node cannot reach. */
  get missing(): readonly PeerId[] {
    return this.unreachable.map(peerOf);
  }

  /** This member can reach more than half of the voters. */
  get hasMajority(): boolean {
    return this.connectedCount * 2 > this.count;
  }

  /** A voter is unresponsive, or may be. */
  get hasSuspect(): boolean {
    const isSuspect = (voter: MemberId): boolean =>
      this.#silentVoters.has(voter) || this.#silentVoters.isInDoubt(voter);
    return this.#options.member.raftNode?.voters.some(isSuspect) === true;
  }

  get awaited(): OfflineView["voters"] {
    const { member, directory, knownVoters } = this.#options;
    const newer = member.raftNode && this.#options.lastVoters.newerThan(member.raftNode);
    if (newer === undefined) return { count: this.count, missing: this.missingDetails };
    const missing = newer
      .filter((voter) => !this.isReachable(voter.member))
      .map(({ member: voter, name }) => {
        const peer = peerOf(voter);
        const known = knownVoters.get(peer);
        return {
          who: describePeer(peer, directory.get(peer) ?? known ?? { name, addresses: [] }),
          heardMs: known?.heardMs,
          newNodeHas: this.resemblanceTo(voter),
        };
      });
    return { count: newer.length, missing };
  }

  /**
   * So many voters run with a different store, which has no vote, that starting the others cannot bring back a quorum.
   */
  get isQuorumWiped(): boolean {
    const {
      member: { raftNode },
      connections,
      lastVoters,
    } = this.#options;
    if (raftNode === undefined) return false;
    const voters = lastVoters.newerThan(raftNode)?.map(({ member }) => member) ?? raftNode.voters;
    const running = [raftNode.self, ...connections.all.map(({ member }) => member)];
    const wiped = voters.filter((voter) => running.some((one) => one !== voter && peerOf(one) === peerOf(voter)));
    return wiped.length > 0 && wiped.length * 2 >= voters.length;
  }

  /** What a new node has in common with this missing voter. Undefined in memory, where every restart makes a new node. */
  resemblanceTo(voter: MemberId): Resemblance | undefined {
    const { member, connections, directory, knownVoters, lastVoters, lost } = this.#options;
    const { raftNode } = member;
    if (raftNode === undefined || !member.isOnDisk || lost.isVolatile(voter)) return undefined;
    const listed = lastVoters.newerThan(raftNode) ?? raftNode.voters.map((one) => ({ member: one, name: "" }));
    const entryOf = (peer: PeerId) => (peer === directory.selfId ? directory.self : directory.get(peer));
    const voters = new Map(
      listed.map(({ member: one, name }) => {
        const peer = peerOf(one);
        return [peer, knownVoters.get(peer) ?? entryOf(peer) ?? { name, addresses: [] }];
      }),
    );
    const members = [{ peer: directory.selfId, status: member.status() }, ...connections.all];
    const nonVoters = members.flatMap(
      ({ peer, status }) => (status.canVote && !voters.has(peer) && entryOf(peer)) || [],
    );
    const sought = voters.get(peerOf(voter));
    return (
      sought &&
      resemblanceOf(
        sought,
        nonVoters,
        Array.from(voters.values(), ({ name }) => name),
      )
    );
  }

  /** Voters are missing, but each has reconnected more than once lately. */
  get areLinksDropping(): boolean {
    const { missing } = this;
    return missing.length > 0 && missing.every((peer) => this.#options.droppingLinks.countOf(peer) > 1);
  }

  get unreachable(): readonly MemberId[] {
    return this.all.filter((voter) => !this.isReachable(voter));
  }

  get missingDetails(): readonly MissingVoter[] {
    return this.unreachable.map((voter) => this.#missingVoterInfo(voter));
  }

  /** True if a voter is connected and responsive. An observer has few connections, so it relies on discovery. */
  isReachable(voter: MemberId): boolean {
    const { connections, directory, isObserver } = this.#options;
    if (voter === this.#options.member.raftNode?.self) return true;
    if (connections.get(peerOf(voter))?.member === voter) return !this.#silentVoters.has(voter);
    return isObserver && directory.get(peerOf(voter)) !== undefined;
  }

  refresh(): void {
    this.#silentVoters.refresh(this.#options.member.raftNode, this.#options.connections.all);
    this.recordConnected();
  }

  /** Notes how a connection to a member ended. */
  recordClosed(peer: PeerId, { by, code }: LinkClose): void {
    const { member, directory, knownVoters, env } = this.#options;
    const voter = member.raftNode?.voters.find((one) => peerOf(one) === peer);
    if (voter === undefined) return;
    // A hibernating group may not have looked for a while.
    const entry = directory.get(peer);
    if (entry !== undefined && !this.#silentVoters.has(voter)) knownVoters.heard(peer, entry, env.clock.wallMs());
    const isOrderly = by === "peer" && code === CLOSE.gracefulShutdown;
    this.#closed.set(peer, { atUs: env.clock.monotonicUs(), isOrderly });
  }

  /** Remembers the voters that are connected now, and when. */
  recordConnected(): void {
    const { directory, knownVoters, env } = this.#options;
    const all = this.#options.member.raftNode?.voters ?? [];
    for (const peer of this.#closed.keys()) if (!all.some((voter) => peerOf(voter) === peer)) this.#closed.delete(peer);
    for (const voter of all) {
      const peer = peerOf(voter);
      if (this.isReachable(voter)) this.#closed.delete(peer);
      const entry = directory.get(peer);
      if (entry === undefined || (!this.isReachable(voter) && knownVoters.get(peer) !== undefined)) continue;
      knownVoters.heard(peer, entry, env.clock.wallMs());
    }
  }

  reportLost(isWitness: boolean): void {
    const { problems, group, events, member } = this.#options;
    if (this.isLogOutdated) return this.#withdrawLost();
    const silent = this.missing;
    const inDoubt = member.raftNode?.voters.filter((voter) => this.#silentVoters.isInDoubt(voter)).map(peerOf) ?? [];
    for (const [peer, isOpen] of this.#lost) {
      if (member.raftNode !== undefined && !silent.includes(peer) && !inDoubt.includes(peer)) {
        this.#lost.delete(peer);
        if (isOpen) problems.end("voter-lost", peer);
        else events?.add({ type: "over", code: "voter-lost", key: peer, group });
      } else if (!isWitness || !silent.includes(peer)) {
        // The voter may still be missing, so neither the log nor the history may say that it is back.
        this.#lost.set(peer, false);
        problems.withdraw("voter-lost", peer);
      }
    }
    if (!isWitness || silent.length === 0) return;
    const missing = this.missingDetails;
    for (const voter of this.unreachable) {
      const peer = peerOf(voter);
      this.#lost.set(peer, true);
      const reconnections = this.#options.droppingLinks.countOf(peer);
      const text = voterLost(group, this.count, missing, { ...this.#missingVoterInfo(voter), reconnections });
      const quietMs = this.#closed.get(peer)?.isOrderly === true ? DEPLOY_QUIET_MS : this.logDelayMsOf([peer]);
      problems.begin("voter-lost", peer, text, { quietMs });
    }
  }

  #withdrawLost(): void {
    for (const peer of this.#lost.keys()) {
      this.#lost.set(peer, false);
      this.#options.problems.withdraw("voter-lost", peer);
    }
  }

  /** How long to wait before logging that these voters are missing. */
  logDelayMsOf(missing: readonly PeerId[]): number {
    const { env, connections } = this.#options;
    const quietMs = missing.map((peer) => {
      const connection = connections.get(peer);
      if (connection !== undefined && this.#silentVoters.has(connection.member)) return 0;
      const end = this.#closed.get(peer);
      // No recorded close means that there has been no connection yet, as when all nodes start together.
      if (end === undefined || end.isOrderly) return RESTART_QUIET_MS;
      return Math.max(0, SILENT_QUIET_MS - (env.clock.monotonicUs() - end.atUs) / 1_000);
    });
    return Math.min(RESTART_QUIET_MS, ...quietMs);
  }

  #missingVoterInfo(voter: MemberId): MissingVoter {
    const { describe, knownVoters } = this.#options;
    const peer = peerOf(voter);
    return { who: describe(peer), heardMs: knownVoters.get(peer)?.heardMs, newNodeHas: this.resemblanceTo(voter) };
  }
}
