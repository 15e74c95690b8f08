import { describePeer } from "../../discovery/index.ts";
import { DEPLOY_QUIET_MS, type GroupState, isError, type MosaikError, mosaikError } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { CustomStoreCalls } from "../../storage/index.ts";
import type { LinkClose } from "../../wire/index.ts";
import type { NoLeaderReason } from "../calls/proposer-errors.ts";
import type { MemberContext, MemberOptions } from "../context/member-context.ts";
import type { LostMembers } from "../formation/lost-members.ts";
import { peerOf } from "../log/member-id.ts";
import type { Support } from "../log/version-agreement.ts";
import type { MemberConnection } from "../peers/member-connection.ts";
import type { MemberView } from "../raft-node/member-view.ts";
import type { MachineFailure } from "../replica/replica.ts";
import { DelayedVersion } from "./delayed-version.ts";
import type { DiagnosedMember } from "./diagnosed-member.ts";
import { DroppingLinks } from "./dropping-links.ts";
import type { EventLoopWatch } from "./event-loop-watch.ts";
import { FailingCalls } from "./failing-calls.ts";
import { FileProblems } from "./file-problems.ts";
import { LaggingVoters } from "./lagging-voters.ts";
import { LastVoters } from "./last-voters.ts";
import { LeaderChanges } from "./leader-changes.ts";
import { LoneExpectWarning } from "./lone-expect-warning.ts";
import { OfflineDiagnosis } from "./offline-diagnosis.ts";
import type { Resemblance } from "./replaced-voters.ts";
import { RoleProblems } from "./role-problems.ts";
import { SplitBrain } from "./split-brain.ts";
import { TwoVoterWarning } from "./two-voter-warning.ts";
import { RESTART_QUIET_MS, VoterHealth } from "./voter-health.ts";
import { WaitingLeaderWork } from "./waiting-leader-work.ts";
import { ZoneMajority } from "./zone-majority.ts";

/** Starts and restarts take less than this. A longer wait is logged. */
const WAITING_QUIET_MS = 10_000;
/** A dead voter is replaced within this time. */
const VOTE_QUIET_MS = 60_000;

export interface HealthOptions
  extends MemberOptions,
    Pick<MemberContext, "compatibility" | "connections" | "roles" | "diskSpace" | "stats"> {
  readonly group: string;
  readonly member: DiagnosedMember;
  readonly lost: Pick<LostMembers, "has" | "isVolatile">;
  /** Undefined for the library's own stores. */
  readonly customCalls: Pick<CustomStoreCalls, "unanswered"> | undefined;
  /** Makes the member send its status soon, if that has changed. */
  readonly onStatusChange: () => void;
}

/**
 * Reports a group's problems as one member sees them: missing voters, and what this member is waiting for.
 *
 * `refresh` derives the problems from the member's current state. `VoterHealth` tracks the voters, and
 * `OfflineDiagnosis` chooses the text for a member that is not online.
 */
export class Health {
  readonly lastVoters: LastVoters;
  readonly lagging: LaggingVoters;
  readonly splitBrain: SplitBrain;
  readonly leaderChanges: LeaderChanges;
  readonly droppingLinks: DroppingLinks;
  readonly failingCalls: FailingCalls;
  readonly leaderWork: WaitingLeaderWork;
  readonly #options: HealthOptions;
  readonly #voters: VoterHealth;
  readonly #diagnosis: OfflineDiagnosis;
  readonly #roleProblems: RoleProblems;
  readonly #fileProblems: FileProblems;
  readonly #pair: TwoVoterWarning;
  readonly #loneExpect: LoneExpectWarning;
  readonly #delayedVersion: DelayedVersion;
  readonly #zoneMajority: ZoneMajority;
  #leader: PeerId | undefined;
  /** The group's agreement when this member was last online. */
  #agreed: Support | undefined;

  constructor(options: HealthOptions, eventLoop: Pick<EventLoopWatch, "blocks">) {
    this.#options = options;
    const describe = (peer: PeerId): string => this.#peerDisplayName(peer);
    this.#roleProblems = new RoleProblems({ ...options, describe });
    this.#fileProblems = new FileProblems({ ...options, describe, raftNode: () => options.member.raftNode });
    this.lastVoters = new LastVoters(options);
    this.lagging = new LaggingVoters(options);
    this.splitBrain = new SplitBrain(options, describe);
    this.leaderChanges = new LeaderChanges(options, eventLoop);
    this.droppingLinks = new DroppingLinks(options, describe);
    this.failingCalls = new FailingCalls(options, () => this.isCatchingUp);
    this.leaderWork = new WaitingLeaderWork(options);
    this.#pair = new TwoVoterWarning(options);
    this.#loneExpect = new LoneExpectWarning(options);
    this.#delayedVersion = new DelayedVersion(options, describe);
    this.#zoneMajority = new ZoneMajority(options, describe);
    this.#voters = new VoterHealth({
      ...options,
      describe,
      lastVoters: this.lastVoters,
      droppingLinks: this.droppingLinks,
    });
    const sources = {
      roleProblems: this.#roleProblems,
      fileProblems: this.#fileProblems,
      isDormant: () => this.isDormant,
    };
    this.#diagnosis = new OfflineDiagnosis({ ...options, ...sources, describe }, this.#voters);
    // A previous member that failed may have left problems behind.
    options.problems.forget();
  }

  /** See `GroupFormation.isDormant`. A new member's log names no voters, so it uses those that other members report. */
  get isDormant(): boolean {
    const { member } = this.#options;
    const newer = member.raftNode && this.lastVoters.newerThan(member.raftNode);
    return member.formation.isDormant(newer?.map((voter) => voter.member));
  }

  /** This member is offline, although its group has a leader that serves. */
  get isCatchingUp(): boolean {
    return this.#voters.catchUp !== undefined;
  }

  /** This member's disk is full, rejects writes or does not respond. */
  get cannotStore(): boolean {
    return this.#options.diskSpace.isFull || this.#options.member.raftNode?.driver.isDiskStuck === true;
  }

  /** The voters, as far as this member can know them. See `VoterHealth.all`. */
  get voters(): readonly PeerId[] {
    return this.#voters.all.map(peerOf);
  }

  get voterCount(): number {
    return this.#voters.count;
  }

  /** Voters that this node can reach, itself included. */
  get votersConnected(): number {
    return this.#voters.connectedCount;
  }

  /** Reachable voters that can store new entries. Only the leader notices another voter's stuck disk, by its lag. */
  get votersStoring(): number {
    const { selfId, connections } = this.#options;
    const canStore = (peer: PeerId): boolean =>
      peer === selfId ? !this.cannotStore : connections.get(peer)?.status.isFull !== true && !this.lagging.has(peer);
    return this.#voters.all.filter((voter) => this.#voters.isReachable(voter) && canStore(peerOf(voter))).length;
  }

  /** See `VoterHealth.resemblanceTo`. */
  resemblanceTo(voter: MemberId): Resemblance | undefined {
    return this.#voters.resemblanceTo(voter);
  }

  /** A new node has the address or the name of a voter that this member is waiting for. */
  get hasReplacedVoter(): boolean {
    return this.#voters.awaited?.missing.some(({ newNodeHas }) => newNodeHas !== undefined) === true;
  }

  /** Voters that this node cannot reach. */
  get missingVoters(): readonly PeerId[] {
    return this.#voters.missing;
  }

  /** Only another `refresh` notices that an unresponsive voter is back, or that a warning is due. */
  get needsCheck(): boolean {
    if (this.#pair.isPending || this.lagging.isPending || this.#fileProblems.needsCheck) return true;
    return this.#voters.hasSuspect;
  }

  /** True if the group has only two members that may vote, and is not just forming or being deployed. */
  get isPair(): boolean {
    return this.#pair.isDue;
  }

  /** The reason why this member is not online. */
  get offline(): NoLeaderReason {
    const { member } = this.#options;
    const reason =
      member.precedence.reason ?? member.unreachableLeader.reason ?? member.raftNode?.history.guard?.reason;
    if (reason !== undefined) return { state: member.state, reason };
    const { text, isCatchingUp } = this.#diagnosis.reason;
    return { state: member.state, reason: text, ...(isCatchingUp && { isCatchingUp }) };
  }

  /** The `cause` for calls that timed out. Undefined once this member is ready. */
  get offlineError(): MosaikError | undefined {
    const { member } = this.#options;
    if (member.isReady && member.state === "online") return undefined;
    const { state, reason } = this.offline;
    const text = state === "online" && !member.precedence.isOutranked ? this.#waitingForVote : reason;
    return mosaikError("group-offline", text, { details: { state }, hidden: { rejected: [] } });
  }

  /**
   * This member's role, for the simulator's timeline. Undefined once it closes. It must not read the member's `state`,
   * because the `OnlineTracker` remembers what it finds, so looking would change the run.
   */
  roleText(isOnline: boolean, wasOnline: boolean): string | undefined {
    const { isClosed, raftNode } = this.#options.member;
    if (isClosed) return undefined;
    if (raftNode?.leads === true) return `leader in term ${raftNode.term}`;
    if (!wasOnline) return "joining";
    if (!isOnline) return raftNode?.leader === undefined && raftNode?.seesQuorum !== true ? "no-quorum" : "offline";
    if (this.#options.isObserver) return "observer";
    return raftNode?.role === "voter" ? "follower" : "learner";
  }

  /** The reason why an online member is not ready. */
  get #waitingForVote(): string {
    const name = `\`${this.#options.group}\``;
    return `this member is waiting to be promoted to voter in group ${name}: keep the other members running until this node is ready`;
  }

  /**
   * Updates the problems. Called once a second.
   *
   * @param state - undefined if the member is closing or has failed, which is reported elsewhere
   * @param isReady - see `DeployReadiness`
   */
  refresh(state: GroupState | undefined, isReady: boolean): void {
    const { problems } = this.#options;
    this.#voters.refresh();
    if (state !== "online" || isReady || this.#options.isObserver) problems.end("waiting", "vote");
    else problems.begin("waiting", "vote", this.#waitingForVote, { quietMs: VOTE_QUIET_MS });
    // It takes a moment for a leader without a quorum to step down, or for a lost leader to be noticed. The group
    // accepts no commands in that time either.
    const leader = this.#options.member.raftNode?.leader;
    const isLed = leader !== undefined && leader !== this.#options.selfId && !this.missingVoters.includes(leader);
    const isCutOff = leader !== undefined && !isLed && !this.#options.isObserver && !this.#voters.hasMajority;
    const isOffline = state !== undefined && (state !== "online" || isCutOff);
    const reason = isOffline ? this.#diagnosis.reason : undefined;
    const text = reason?.text ?? "";
    // A separate key restarts the quiet time, so that an election during a long copy is not logged.
    if (reason?.isCatchingUp === true) problems.begin("waiting", "catch-up", text, { quietMs: DEPLOY_QUIET_MS });
    else problems.end("waiting", "catch-up");
    const code = reason?.isCatchingUp === true ? undefined : reason?.code;
    // Without a majority, a different diagnosis does not mean that the voters have returned.
    const lacksQuorum = state === undefined || (isOffline && !this.#voters.hasMajority && !this.isCatchingUp);
    for (const one of ["waiting", "no-quorum", "no-candidate", "restore-failed"] as const) {
      if (one === code) continue;
      if (lacksQuorum && (one === "no-quorum" || one === "no-candidate")) problems.withdraw(one, "");
      else problems.end(one, "");
    }
    if (code === "waiting") problems.begin("waiting", "", text, { quietMs: WAITING_QUIET_MS });
    if (code === "restore-failed") problems.begin("restore-failed", "", text);
    if (code === "observer-outdated") problems.begin("observer-outdated", this.#options.selfId, text);
    else problems.end("observer-outdated", this.#options.selfId);
    const lostText = code === "store-lost" ? text : isOffline ? this.#diagnosis.lostWithoutQuorumText : undefined;
    if (lostText === undefined) problems.end("store-lost", "");
    else problems.begin("store-lost", "", lostText, { quietMs: RESTART_QUIET_MS });
    if (code === "no-quorum")
      problems.begin("no-quorum", "", text, { quietMs: this.#voters.logDelayMsOf(this.missingVoters) });
    if (code === "no-candidate") problems.begin("no-candidate", "", text, { quietMs: RESTART_QUIET_MS });
    if (state !== undefined) this.#roleProblems.refresh();
    this.#pair.refresh(isOffline || state === undefined ? undefined : this.#options.member.raftNode);
    // A member that is not online may be replaying an earlier switch from its log.
    if (state === "online") this.#logVersionSwitch();
    this.#delayedVersion.refresh();
    if (!this.#options.isObserver) this.#zoneMajority.refresh(this.#options.member.raftNode);
    this.splitBrain.refresh();
    this.#reportDiskProblem();
    this.#fileProblems.refresh(text);
    this.lagging.refresh(state && this.#options.member.raftNode, (voter) => this.#voters.isReachable(voter));
    const unanswered = this.#diagnosis.storeHangReason;
    if (unanswered !== undefined && unanswered !== text) problems.begin("waiting", "store", unanswered);
    else problems.end("waiting", "store");
    // Also during an election, because the lost voter may be the previous leader. The `no-candidate` message already
    // names missing voters.
    const isWitness =
      state !== undefined && !this.#options.isObserver && this.#voters.hasMajority && code !== "no-candidate";
    this.#voters.reportLost(isWitness);
  }

  /**
   * Updates the problems that report a symptom, whatever its cause. The node calls it once a second, so that they end
   * on time without waking an idle member.
   */
  checkSymptoms(): void {
    if (this.#options.member.isClosed) return;
    this.failingCalls.check();
    this.leaderChanges.check();
    this.droppingLinks.check();
    this.leaderWork.check();
    if (this.#options.member.raftNode !== undefined) this.#loneExpect.check();
  }

  #logVersionSwitch(): void {
    const { logger, group, member } = this.#options;
    const [before, agreed] = [this.#agreed, member.raftNode?.replica.agreed];
    this.#agreed = agreed;
    if (before === undefined || agreed === undefined) return;
    const [previous, { format, version }] = [before.version, agreed];
    if (format > before.format) {
      const text = `group \`${group}\` switched to log format ${format}, so mosaik can no longer be rolled back`;
      logger.info({ group, format }, text);
    }
    if (version <= previous) return;
    const switched = `group \`${group}\` switched from version ${previous} to version ${version} of its state machine`;
    logger.info({ group, previous, version }, `${switched}, so it can no longer be rolled back`);
  }

  #reportDiskProblem(): void {
    const { problems, group, diskSpace, member } = this.#options;
    if (member.raftNode?.driver.isDiskStuck === true)
      problems.begin("storage-stuck", "", this.#diagnosis.diskStuckText);
    else problems.end("storage-stuck", "");
    const { refusal } = diskSpace;
    if (refusal === undefined) return problems.end("storage-full", "");
    const { isDiskFull, cause } = refusal;
    const text = isDiskFull
      ? `this node has no disk space left for group \`${group}\`: free some space, or enlarge the volume`
      : `this node cannot write the data of group \`${group}\` to disk: ${isError(cause.cause) ? cause.cause.message : cause.message}`;
    problems.begin("storage-full", "", text, { fields: { cause } });
  }

  reportMachineFailure({ position, command, cause, neededBuild }: MachineFailure): void {
    const { logger, problems, group } = this.#options;
    const reason = neededBuild ?? "the state machine failed";
    const text = `${reason}. This member still stores the log and votes, but cannot serve requests`;
    logger.error({ group, position, command, cause }, text);
    // The error may contain the application's data, so only the log has it.
    const hint = neededBuild === undefined ? ". Its log has the error" : "";
    problems.begin("ended", "machine", `group \`${group}\`: ${text}${hint}`, { isLogged: true });
  }

  /**
   * Drops the problems of a member that has ended.
   *
   * @param cause - undefined after a graceful shutdown
   */
  close(cause: MosaikError | undefined): void {
    const { problems, group } = this.#options;
    problems.forget();
    if (cause === undefined) return;
    const text = `this node's member of group \`${group}\` has failed: ${cause.message}`;
    const fix = "fix the cause, then restart the node or call `join` again";
    problems.begin("ended", "", `${text}; ${fix}`, { isLogged: true });
  }

  onConnected(connection: MemberConnection): void {
    this.droppingLinks.onConnected(connection);
  }

  onStatus(): void {
    this.splitBrain.logRivals();
  }

  onDisconnected(connection: MemberConnection, close: LinkClose): void {
    this.#voters.recordClosed(connection.peer, close);
    this.droppingLinks.onDisconnected(connection, close);
  }

  /** Logs a new leader and a damaged file, and reports the voters once the leader is lost. */
  onView({ raftNode, leader, term, isClosed }: MemberView): void {
    if (!isClosed) this.lastVoters.onLeader(raftNode);
    if (!isClosed) this.#fileProblems.reportDamage();
    if (isClosed || leader === undefined || leader === this.#leader) return;
    const isFirst = this.#leader === undefined;
    this.#leader = leader;
    this.#voters.recordConnected();
    const { logger, group, selfId, events } = this.#options;
    // The first leader that a follower finds may have led for months. If it is new, it records that itself.
    if (!isFirst || leader === selfId) events?.add({ type: "leader", group, leader, term });
    const who = leader === selfId ? "this node" : this.#peerDisplayName(leader);
    logger.info({ group, leader, term }, `${who} leads group \`${group}\``);
  }

  #peerDisplayName(peer: PeerId): string {
    return describePeer(peer, this.#options.directory.get(peer) ?? this.#options.knownVoters.get(peer));
  }
}
