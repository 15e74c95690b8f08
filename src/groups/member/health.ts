import { describePeer } from "../../discovery/index.ts";
import { type GroupState, isError } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import type { CustomStoreCalls, IncarnationId } from "../../storage/index.ts";
import { CLOSE, type LinkClose } from "../../wire/index.ts";
import type { MemberContext, MemberOptions } from "../driver/member-context.ts";
import { restoresBefore, type Seen, servingElsewhere, startsWithState } from "../formation/formation-rules.ts";
import type { GroupFormation } from "../formation/group-formation.ts";
import type { LostMembers } from "../formation/lost-members.ts";
import { isYielding } from "../formation/successors.ts";
import { couldLead } from "../leader/last-resort-campaign.ts";
import { peerOf } from "../log/member-id.ts";
import { DISTANCE_MAX } from "../peers/member-status-codec.ts";
import type { OwningMember } from "../raft-node/member-interface.ts";
import type { MemberView } from "../raft-node/member-view.ts";
import { FileProblems } from "./file-problems.ts";
import {
  awaitsAnswersText,
  lostWithoutQuorumText,
  NEW_GROUP_ADVICE,
  neverFormsText,
  noAnswerFrom,
  peerLostStoreText,
  storeLostText,
  undecidedText,
} from "./forming-texts.ts";
import { LaggingVoters } from "./lagging-voters.ts";
import { LastVoters } from "./last-voters.ts";
import {
  HOW_TO_DISCARD,
  heldByObserver,
  type MissingVoter,
  type OfflineReason,
  type OfflineView,
  type ServingRival,
  voterLost,
  whyOffline,
} from "./offline-reason.ts";
import { RoleProblems } from "./role-problems.ts";
import { TwoVoterWarning } from "./two-voter-warning.ts";
import { UnresponsiveVoters } from "./unresponsive-voters.ts";

/** Starts and restarts take less than this. A longer wait is logged. */
const WAITING_QUIET_MS = 10_000;
/** A voter that closed gracefully is probably restarting, and one that has not been seen yet is about to start. */
const RESTART_QUIET_MS = 5_000;
/** A broken connection is re-established within this time. */
const SILENT_QUIET_MS = 500;
/** A dead voter is replaced within this time. */
const VOTE_QUIET_MS = 60_000;

export interface HealthOptions extends MemberOptions, Pick<MemberContext, "connections" | "roles" | "diskSpace"> {
  readonly group: string;
  readonly member: OwningMember;
  readonly formation: Pick<
    GroupFormation,
    | "restore"
    | "wait"
    | "lostStore"
    | "isRestoring"
    | "isUndecided"
    | "isUnformed"
    | "isDormant"
    | "isLeaderlessForLong"
  >;
  readonly lost: Pick<LostMembers, "has" | "isVolatile">;
  /** Undefined for the library's own stores. */
  readonly customCalls: Pick<CustomStoreCalls, "unanswered"> | undefined;
  /** Other incarnations of this group that serve too. */
  readonly rivals: () => readonly IncarnationId[];
}

/**
 * Reports a group's problems as one member sees them: missing voters, and what this member is waiting for.
 *
 * `refresh` derives the problems from the member's current state. A missing voter is in one of three states:
 *
 * - Unreported: it is not in `#lost`.
 * - Reported: `voter-lost` is open. Only a member that reaches a majority, and is not an observer, reports it.
 * - Withdrawn: this member can no longer confirm the loss, so the problem is hidden without being logged as over.
 *
 * A voter leaves `#lost` only once it is reachable beyond doubt, or no longer votes. So a member that loses its own
 * quorum does not report that the others are back.
 */
export class Health {
  readonly lastVoters: LastVoters;
  readonly lagging: LaggingVoters;
  readonly #options: HealthOptions;
  /** Voters that were reported as lost, and whether that problem is still open. */
  readonly #lost = new Map<PeerId, boolean>();
  readonly #rivals = new Set<IncarnationId>();
  /** How the connections to missing voters ended. */
  readonly #closed = new Map<PeerId, { readonly atUs: number; readonly isOrderly: boolean }>();
  readonly #silentVoters: UnresponsiveVoters;
  readonly #roleProblems: RoleProblems;
  readonly #fileProblems: FileProblems;
  readonly #pair: TwoVoterWarning;
  #leader: PeerId | undefined;
  /** The group's state machine version when this member was last online. */
  #version: number | undefined;

  constructor(options: HealthOptions) {
    this.#options = options;
    this.#silentVoters = new UnresponsiveVoters(options.env.clock, options.timing);
    const describe = (peer: PeerId): string => this.#peerDisplayName(peer);
    this.#roleProblems = new RoleProblems({ ...options, describe });
    this.#fileProblems = new FileProblems({ ...options, describe, raftNode: () => options.member.raftNode });
    this.lastVoters = new LastVoters(options);
    this.lagging = new LaggingVoters(options);
    this.#pair = new TwoVoterWarning(options);
    // A previous member that failed may have left problems behind.
    options.problems.forget();
  }

  /** See `GroupFormation.isDormant`. A new member's log names no voters, so it uses those that other members report. */
  get isDormant(): boolean {
    const { member, formation } = this.#options;
    const newer = member.raftNode && this.lastVoters.newerThan(member.raftNode);
    return formation.isDormant(newer?.map((voter) => voter.member));
  }

  get voterCount(): number {
    return this.#options.member.raftNode?.voters.length ?? 0;
  }

  /** Voters that this node can reach, itself included. */
  get votersConnected(): number {
    return this.voterCount - this.#unreachableVoters.length;
  }

  /** Voters that this node cannot reach. */
  get missingVoters(): readonly PeerId[] {
    return this.#unreachableVoters.map(peerOf);
  }

  /** Only another `refresh` notices that an unresponsive voter is back, or that a warning is due. */
  get needsCheck(): boolean {
    if (this.#pair.isPending || this.lagging.isPending || this.#fileProblems.needsCheck) return true;
    const isSuspect = (voter: MemberId): boolean =>
      this.#silentVoters.has(voter) || this.#silentVoters.isInDoubt(voter);
    return this.#options.member.raftNode?.voters.some(isSuspect) === true;
  }

  /** True if the group has only two members that may vote, and is not just forming or being deployed. */
  get isPair(): boolean {
    return this.#pair.isDue;
  }

  /** The reason why this member is not online. */
  get offline(): OfflineReason {
    const { formation, directory, groupId } = this.#options;
    const reason = this.#offlineCause;
    const mayBeDeploy = formation.isUnformed && directory.peers().length > directory.inGroup(groupId).length;
    return mayBeDeploy && reason.code === "waiting" ? { ...reason, text: reason.text + NEW_GROUP_ADVICE } : reason;
  }

  get #offlineCause(): OfflineReason {
    const { group, expect, groupId, directory, isObserver, roles, lost } = this.#options;
    const unanswered = this.#storeHangReason;
    if (unanswered !== undefined && this.#options.member.raftNode === undefined)
      return { code: "waiting", text: unanswered };
    if (this.#options.member.raftNode?.isStalled === true) return { code: "storage-stuck", text: this.#diskStuckText };
    // A lost quorum matters more.
    const ofFile = this.#fileProblems.offline;
    if (ofFile !== undefined && (this.#hasMajority || isObserver)) return ofFile;
    const withoutCandidate = this.#noCandidateAdvice;
    if (withoutCandidate !== undefined) return { code: "no-candidate", text: withoutCandidate };
    const forming = this.#options.member.raftNode === undefined ? this.#formingWaitReason : undefined;
    if (forming !== undefined) return forming;
    const restoring = this.#options.member.raftNode === undefined ? this.#restoreWaitReason : this.#voterWaitReason;
    if (restoring !== undefined) return restoring;
    // Do not advise a member that is denied access to recover the group.
    const barrier = this.#hasMajority && !isObserver ? undefined : this.#roleProblems.barrier;
    if (barrier !== undefined) return { code: "waiting", text: barrier };
    if (this.#isHeldByObserver) return heldByObserver(group);
    const eligible = this.#options.connections.all.filter(({ status }) => status.canVote);
    const members = eligible.filter(
      (connection) => roles.mayVote(connection) && connection.status.neverForms !== true,
    ).length;
    const known = directory.inGroup(groupId).length - (eligible.length - members);
    const isCounted = this.#options.member.raftNode !== undefined && !isObserver;
    const voters = isCounted ? this.#awaitedVoters : undefined;
    const { isUnfit } = this.#options.member.status();
    const reason = whyOffline({
      isOnline: this.#options.member.raftNode?.isOnline === true,
      hasNeverForming: eligible.some(({ status }) => status.neverForms === true),
      group,
      expect,
      voters,
      // A member with an empty log knows no voters, and assumes that they are like itself.
      isInMemory:
        (this.voterCount > 0 || !this.#options.storage.isDurable) &&
        this.#unreachableVoters.every((voter) => lost.has(voter) || lost.isVolatile(voter)),
      isDormant: this.isDormant,
      rival: this.#servingRival,
      members,
      known,
      isUnfit,
      isSearching: !directory.isBootstrapped,
    });
    const { silent } = this.#options.formation.wait;
    return silent.length === 0 ? reason : { ...reason, text: `${reason.text}. ${noAnswerFrom(silent)}` };
  }

  /** The reason why an online member is not ready. */
  get waitingForVote(): string {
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
    this.#silentVoters.refresh(this.#options.member.raftNode, this.#options.connections.all);
    this.#recordConnectedVoters();
    if (state !== "online" || isReady) problems.end("waiting", "vote");
    else problems.begin("waiting", "vote", this.waitingForVote, { quietMs: VOTE_QUIET_MS });
    // It takes a moment for a leader without a quorum to step down, or for a lost leader to be noticed. The group accepts no commands in that time either.
    const leader = this.#options.member.raftNode?.leader;
    const isLed = leader !== undefined && leader !== this.#options.selfId && !this.missingVoters.includes(leader);
    const isCutOff = leader !== undefined && !isLed && !this.#options.isObserver && !this.#hasMajority;
    const isOffline = state !== undefined && (state !== "online" || isCutOff);
    const { code, text } = isOffline ? this.offline : { code: undefined, text: "" };
    // Without a majority, a different diagnosis does not mean that the voters have returned.
    const lacksQuorum = state === undefined || (isOffline && !this.#hasMajority);
    for (const one of ["waiting", "no-quorum", "no-candidate", "restore-failed"] as const) {
      if (one === code) continue;
      if (lacksQuorum && (one === "no-quorum" || one === "no-candidate")) problems.withdraw(one, "");
      else problems.end(one, "");
    }
    if (code === "waiting") problems.begin("waiting", "", text, { quietMs: WAITING_QUIET_MS });
    if (code === "restore-failed") problems.begin("restore-failed", "", text);
    const lostText = code === "store-lost" ? text : isOffline ? this.#lostWithoutQuorumText : undefined;
    if (lostText === undefined) problems.end("store-lost", "");
    else problems.begin("store-lost", "", lostText, { quietMs: RESTART_QUIET_MS });
    if (code === "no-quorum")
      problems.begin("no-quorum", "", text, { quietMs: this.#logDelayMsOf(this.missingVoters) });
    if (code === "no-candidate") problems.begin("no-candidate", "", text, { quietMs: RESTART_QUIET_MS });
    if (state !== undefined) this.#roleProblems.refresh();
    this.#options.loneFormation?.refresh(this.#options.group);
    this.#pair.refresh(isOffline || state === undefined ? undefined : this.#options.member.raftNode);
    // A member that is not online may be replaying an earlier switch from its log.
    if (state === "online") this.#logVersionSwitch();
    this.#reportSplitBrain();
    this.#reportDiskProblem();
    this.#fileProblems.refresh(text);
    this.lagging.refresh(state && this.#options.member.raftNode, (voter) => this.#isVoterReachable(voter));
    const unanswered = this.#storeHangReason;
    if (unanswered !== undefined && unanswered !== text) problems.begin("waiting", "store", unanswered);
    else problems.end("waiting", "store");
    // Also during an election, because the lost voter may be the previous leader. The `no-candidate` message already names missing voters.
    const isWitness = state !== undefined && !this.#options.isObserver && this.#hasMajority && code !== "no-candidate";
    this.#reportLostVoters(isWitness);
  }

  #logVersionSwitch(): void {
    const { logger, group, member } = this.#options;
    const [previous, version] = [this.#version, member.raftNode?.replica.agreed?.version];
    this.#version = version;
    if (previous === undefined || version === undefined || version <= previous) return;
    const switched = `group \`${group}\` switched from version ${previous} to version ${version} of its state machine`;
    logger.info({ group, previous, version }, `${switched}, so it can no longer be rolled back`);
  }

  #reportDiskProblem(): void {
    const { problems, group, diskSpace, member } = this.#options;
    if (member.raftNode?.driver.isDiskStuck === true) problems.begin("storage-stuck", "", this.#diskStuckText);
    else problems.end("storage-stuck", "");
    const { refusal } = diskSpace;
    if (refusal === undefined) return problems.end("storage-full", "");
    const { isDiskFull, cause } = refusal;
    const text = isDiskFull
      ? `this node has no disk space left for group \`${group}\`: free some space, or enlarge the volume`
      : `this node cannot write the data of group \`${group}\` to disk: ${isError(cause.cause) ? cause.cause.message : cause.message}`;
    problems.begin("storage-full", "", text, { fields: { cause } });
  }

  get #diskStuckText(): string {
    return `this node's disk is not responding to the writes of group \`${this.#options.group}\`: check the disk, or move the node to a different host`;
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

  /** Logs a new leader, and a damaged file. */
  onView({ leader, term, isClosed }: MemberView): void {
    if (!isClosed) this.#fileProblems.reportDamage();
    if (isClosed || leader === undefined || leader === this.#leader) return;
    this.#leader = leader;
    this.#recordConnectedVoters();
    const { logger, group, selfId, events } = this.#options;
    events?.add({ type: "leader", group, leader, term });
    const who = leader === selfId ? "this node" : this.#peerDisplayName(leader);
    logger.info({ group, leader, term }, `${who} leads group \`${group}\``);
  }

  /** The reason why a free member does not form the group, if that is not a lack of members, a rule or a backup that was refused. */
  get #formingWaitReason(): OfflineReason | undefined {
    const { group, expect, neverForms, formation, connections, roles } = this.#options;
    if (formation.isUndecided) return { code: "waiting", text: undecidedText(group) };
    if (expect === undefined || this.#roleProblems.barrier !== undefined) return undefined;
    if (formation.restore.reason?.isRefused === true) return undefined;
    const { silent } = formation.wait;
    if (formation.lostStore.isLost && !(neverForms && formation.restore.isWaiting)) return this.#lostStoreReason;
    if (neverForms) return { code: "waiting", text: neverFormsText(group, silent, formation.restore.isWaiting) };
    const lost = [...formation.lostStore.peers].map((peer) => this.#peerDisplayName(peer));
    const isRestoring = formation.isRestoring || connections.all.some(({ status }) => status.isRestoring);
    if (lost.length > 0 && !isRestoring) return { code: "waiting", text: peerLostStoreText(group, lost) };
    const others = connections.all.filter(
      (connection) => roles.mayVote(connection) && connection.status.neverForms !== true,
    );
    const asking = others
      .filter(({ status }) => status.isAsking === true)
      .map(({ peer }) => this.#peerDisplayName(peer));
    const hasEnough = silent.length === 0 && others.length + 1 - asking.length >= expect;
    if (others.length + 1 < expect || hasEnough) return undefined;
    return { code: "waiting", text: awaitsAnswersText(group, silent, asking) };
  }

  /** Undefined while the group is being restored, or if this member is about to join it. */
  get #lostStoreReason(): OfflineReason | undefined {
    const { group, formation, connections, runtime } = this.#options;
    if (formation.restore.isWaiting || connections.all.some(({ status }) => status.isRestoring || status.isOpen))
      return undefined;
    return { code: "store-lost", text: storeLostText(group, formation.lostStore.path, runtime.file?.previousPath) };
  }

  /** Set if this member lost its store, and has found members of its group, but no leader. */
  get #lostWithoutQuorumText(): string | undefined {
    const { group, formation, member, runtime, isObserver } = this.#options;
    const isStranded = member.raftNode !== undefined && formation.isLeaderlessForLong && !isObserver;
    return isStranded && formation.lostStore.isLost
      ? lostWithoutQuorumText(group, runtime.file?.previousPath)
      : undefined;
  }

  /** The reason to wait if this or another member has a backup to restore. */
  get #restoreWaitReason(): OfflineReason | undefined {
    const here = this.#options.formation.restore.reason;
    if (here?.isRefused === true) return { code: "restore-failed", text: here.text };
    const self = this.#selfStatus();
    const other = this.#options.connections.all.find((connection) => restoresBefore(connection, self));
    if (other === undefined) return here && { code: "waiting", text: here.text };
    const who = this.#peerDisplayName(other.peer);
    return {
      code: "waiting",
      text: `group \`${this.#options.group}\` is waiting for ${who} to restore a backup: if this persists, check that node's problems`,
    };
  }

  /** The reason to wait if the group was restored, and still lacks some of its first voters. */
  get #voterWaitReason(): OfflineReason | undefined {
    const { group, connections, roles } = this.#options;
    const raftNode = this.#options.member.raftNode;
    const needed = raftNode?.duties.restoreGate.votersNeeded;
    if (raftNode === undefined || needed === undefined || !this.#hasMajority) return undefined;
    const members = connections.all.filter((connection) => roles.mayVote(connection) && connection.status.canVote);
    const awaited = members.filter(({ status }) => status.index === 0).map(({ peer }) => this.#peerDisplayName(peer));
    const absent = needed - 1 - members.length;
    if (absent > 0) awaited.push(`${absent} more to start`);
    const text = `group \`${group}\` was restored from a backup, and will serve once ${needed} voters have the state (\`expect\`)`;
    return { code: "waiting", text: awaited.length === 0 ? text : `${text}; waiting for ${awaited.join(", ")}` };
  }

  /** True if only observers have this group's state, and new in-memory members follow them instead of forming a group. */
  get #isHeldByObserver(): boolean {
    const raftNode = this.#options.member.raftNode;
    if (raftNode === undefined || raftNode.leader !== undefined || this.votersConnected > 0) return false;
    const statuses = [this.#selfStatus(), ...this.#options.connections.all]
      .map(({ status }) => status)
      .filter(({ incarnation }) => incarnation === raftNode.incarnation);
    const members = statuses.filter(({ canVote }) => canVote);
    if (members.length === 0 || members.some(({ isVolatile, last }) => !isVolatile || last.index > 0)) return false;
    return statuses.some(({ last, distance }) => last.index > 0 && distance >= DISTANCE_MAX);
  }

  /** Undefined for a member that is about to join a recovered group, because it needs no operator. */
  get #servingRival(): ServingRival | undefined {
    const { member, connections } = this.#options;
    const { raftNode } = member;
    if (raftNode?.isOpen !== true || isYielding(raftNode, connections.all)) return undefined;
    const [rival] = servingElsewhere(raftNode.incarnation, connections.all);
    if (rival === undefined) return undefined;
    const hasState = startsWithState(rival.status.incarnation) || rival.status.origins.length > 0;
    return { who: this.#peerDisplayName(rival.peer), hasState, own: raftNode.incarnation };
  }

  /** This member can reach more than half of the voters. */
  get #hasMajority(): boolean {
    return this.votersConnected * 2 > this.voterCount;
  }

  get #storeHangReason(): string | undefined {
    const method = this.#options.customCalls?.unanswered;
    if (method === undefined) return undefined;
    const text = `the store of group \`${this.#options.group}\` is not responding to \`${method}\``;
    return `${text}: check whether its database is hanging, then restart the node`;
  }

  #reportLostVoters(isWitness: boolean): void {
    const { problems, group, events, member } = this.#options;
    const silent = this.missingVoters;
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
    const missing = this.#missingVoters;
    for (const peer of silent) {
      this.#lost.set(peer, true);
      const text = voterLost(group, this.voterCount, missing, this.#missingVoterInfo(peer));
      problems.begin("voter-lost", peer, text, { quietMs: this.#logDelayMsOf([peer]) });
    }
  }

  /** How long to wait before logging that these voters are missing. */
  #logDelayMsOf(missing: readonly PeerId[]): number {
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

  #reportSplitBrain(): void {
    const { problems, group, connections } = this.#options;
    const rivals = this.#options.rivals();
    for (const gone of [...this.#rivals].filter((one) => !rivals.includes(one))) {
      this.#rivals.delete(gone);
      problems.end("rival", gone);
    }
    for (const theirs of rivals) {
      this.#rivals.add(theirs);
      const there = connections.all.find(({ status }) => status.incarnation === theirs);
      const who = there === undefined ? "elsewhere" : `on ${this.#peerDisplayName(there.peer)}`;
      const both = `group \`${group}\` has a split brain, and both incarnations are serving: ${this.#options.member.raftNode?.incarnation} here, ${theirs} ${who}`;
      const fix = `choose an incarnation to drop, then ${HOW_TO_DISCARD}`;
      const hasLeader = connections.all.some(
        ({ status }) => status.incarnation === theirs && status.leader !== undefined,
      );
      const stale = `group \`${group}\` has a second incarnation ${who}, which has no leader (${theirs}): follow the advice of that node's \`no-quorum\` problem`;
      const isServing = this.#options.member.raftNode?.leader !== undefined;
      problems.begin("rival", theirs, isServing && !hasLeader ? stale : `${both}; ${fix}`, { isLogged: true });
    }
  }

  /** Remembers the voters that are connected now, and when. */
  #recordConnectedVoters(): void {
    const { directory, knownVoters, env } = this.#options;
    const all = this.#options.member.raftNode?.voters ?? [];
    for (const peer of this.#closed.keys()) if (!all.some((voter) => peerOf(voter) === peer)) this.#closed.delete(peer);
    for (const voter of all) {
      const peer = peerOf(voter);
      if (this.#isVoterReachable(voter)) this.#closed.delete(peer);
      const entry = directory.get(peer);
      if (entry === undefined || (!this.#isVoterReachable(voter) && knownVoters.get(peer) !== undefined)) continue;
      knownVoters.heard(peer, entry, env.clock.wallMs());
    }
  }

  /** The advice if a majority is connected, but all of it joined with `leadership: "never"`. */
  get #noCandidateAdvice(): string | undefined {
    const { group, timing, connections } = this.#options;
    const raftNode = this.#options.member.raftNode;
    const here = (raftNode?.voters ?? []).filter((voter) => this.#isVoterReachable(voter));
    const mayLead = (voter: MemberId): boolean =>
      voter === raftNode?.self
        ? timing.neverLeads !== true
        : connections.get(peerOf(voter))?.status.neverLeads !== true;
    if (here.length * 2 <= this.voterCount || here.some(mayLead)) return undefined;
    // This member gets a vote soon, and can lead then.
    if (connections.all.some(({ status }) => couldLead(status, raftNode?.incarnation))) return undefined;
    const missing = this.#missingVoters.map(({ who }) => who).sort();
    const start = missing.length === 0 ? "" : `restart ${missing.join(" or ")}, or `;
    const one = raftNode?.isOpen === true ? "start one more member" : "restart one of the connected voters";
    const fix = `${start}${one} with a different \`leadership\``;
    return `group \`${group}\` cannot elect a leader, because all reachable voters joined with \`leadership: "never"\`: ${fix}`;
  }

  get #awaitedVoters(): OfflineView["voters"] {
    const { member, directory, knownVoters } = this.#options;
    const newer = member.raftNode && this.lastVoters.newerThan(member.raftNode);
    if (newer === undefined) return { count: this.voterCount, missing: this.#missingVoters };
    const missing = newer
      .filter((voter) => !this.#isVoterReachable(voter.member))
      .map(({ member: voter, name }) => {
        const peer = peerOf(voter);
        const known = knownVoters.get(peer);
        return {
          who: describePeer(peer, directory.get(peer) ?? known ?? { name, addresses: [] }),
          heardMs: known?.heardMs,
        };
      });
    return { count: newer.length, missing };
  }

  get #unreachableVoters(): readonly MemberId[] {
    return (this.#options.member.raftNode?.voters ?? []).filter((voter) => !this.#isVoterReachable(voter));
  }

  get #missingVoters(): readonly MissingVoter[] {
    return this.#unreachableVoters.map((voter) => this.#missingVoterInfo(peerOf(voter)));
  }

  /** True if a voter is connected and responsive. An observer has few connections, so it relies on discovery. */
  #isVoterReachable(voter: MemberId): boolean {
    const { connections, directory, isObserver } = this.#options;
    if (voter === this.#options.member.raftNode?.self) return true;
    if (connections.get(peerOf(voter))?.member === voter) return !this.#silentVoters.has(voter);
    return isObserver && directory.get(peerOf(voter)) !== undefined;
  }

  #selfStatus(): Seen {
    return { peer: this.#options.selfId, status: this.#options.member.status() };
  }

  #missingVoterInfo(peer: PeerId): MissingVoter {
    return { who: this.#peerDisplayName(peer), heardMs: this.#options.knownVoters.get(peer)?.heardMs };
  }

  #peerDisplayName(peer: PeerId): string {
    return describePeer(peer, this.#options.directory.get(peer) ?? this.#options.knownVoters.get(peer));
  }
}
