import { describePeer } from "../../discovery/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import { type PeerStatus, restoresBefore, servingElsewhere, startsWithState } from "../formation/formation-rules.ts";
import { isYielding } from "../formation/successors.ts";
import { peerOf } from "../log/member-id.ts";
import { isTooOld, outdatedObserverText } from "../peers/handshake.ts";
import { DISTANCE_MAX } from "../peers/member-status-codec.ts";
import { couldLead } from "../placement/last-resort-campaign.ts";
import type { FileProblems } from "./file-problems.ts";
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
import type { HealthOptions } from "./health.ts";
import { catchingUp, heldByObserver, type OfflineReason, type ServingRival, whyOffline } from "./offline-reason.ts";
import type { RoleProblems } from "./role-problems.ts";
import type { VoterHealth } from "./voter-health.ts";

interface OfflineDiagnosisOptions extends HealthOptions {
  readonly describe: (peer: PeerId) => string;
  readonly isDormant: () => boolean;
  readonly roleProblems: Pick<RoleProblems, "barrier">;
  readonly fileProblems: Pick<FileProblems, "offline">;
}

/** Chooses the text that explains why a member is not online. It keeps no state, and reports no problem itself. */
export class OfflineDiagnosis {
  readonly #options: OfflineDiagnosisOptions;
  readonly #voters: VoterHealth;

  constructor(options: OfflineDiagnosisOptions, voters: VoterHealth) {
    this.#options = options;
    this.#voters = voters;
  }

  get reason(): OfflineReason {
    const { directory, groupId } = this.#options;
    const { formation } = this.#options.member;
    const reason = this.#outdatedReason ?? this.#offlineCause;
    const mayBeDeploy = formation.isUnformed && directory.peers().length > directory.inGroup(groupId).length;
    return mayBeDeploy && reason.code === "waiting" ? { ...reason, text: reason.text + NEW_GROUP_ADVICE } : reason;
  }

  /** Set if this member is an observer that the group rejects as too old. */
  get #outdatedReason(): OfflineReason | undefined {
    const { isObserver, connections, selfId, directory, group } = this.#options;
    if (!isObserver) return undefined;
    const reason = connections.keptApart.map(({ mismatch = "" }) => mismatch).find(isTooOld);
    if (reason === undefined) return undefined;
    return {
      code: "observer-outdated",
      text: outdatedObserverText(describePeer(selfId, directory.self), group, reason),
    };
  }

  get #offlineCause(): OfflineReason {
    const { group, expect, groupId, directory, isObserver, roles, lost } = this.#options;
    const unanswered = this.storeHangReason;
    if (unanswered !== undefined && this.#options.member.raftNode === undefined)
      return { code: "waiting", text: unanswered };
    if (this.#options.member.raftNode?.isStalled === true) return { code: "storage-stuck", text: this.diskStuckText };
    // A lost quorum matters more.
    const ofFile = this.#options.fileProblems.offline;
    const { catchUp } = this.#voters;
    if (ofFile !== undefined && (this.#voters.hasMajority || isObserver || catchUp !== undefined)) return ofFile;
    if (catchUp !== undefined) return catchingUp(group, this.#options.describe(catchUp.leader), catchUp);
    const withoutCandidate = this.#noCandidateAdvice;
    if (withoutCandidate !== undefined) return { code: "no-candidate", text: withoutCandidate };
    const forming = this.#options.member.raftNode === undefined ? this.#formingWaitReason : this.#openingWaitReason;
    if (forming !== undefined) return forming;
    const restoring = this.#options.member.raftNode === undefined ? this.#restoreWaitReason : this.#voterWaitReason;
    if (restoring !== undefined) return restoring;
    // Do not advise a member that is denied access to recover the group.
    const barrier = this.#voters.hasMajority && !isObserver ? undefined : this.#options.roleProblems.barrier;
    if (barrier !== undefined) return { code: "waiting", text: barrier };
    if (this.#isHeldByObserver) return heldByObserver(group);
    const eligible = this.#options.connections.all.filter(({ status }) => status.canVote);
    const members = eligible.filter(
      (connection) => roles.mayVote(connection) && connection.status.neverForms !== true,
    ).length;
    const known = directory.inGroup(groupId).length - (eligible.length - members);
    const isCounted = this.#options.member.raftNode !== undefined && !isObserver;
    const voters = isCounted ? this.#voters.awaited : undefined;
    const { isUnfit } = this.#options.member.status();
    const reason = whyOffline({
      isOnline: this.#options.member.raftNode?.isOnline === true,
      mayBeElecting: this.#voters.isLogOutdated && !this.#options.member.formation.isLeaderlessForLong,
      followsVoter: isObserver && this.#followsVoter,
      hasNeverForming: eligible.some(({ status }) => status.neverForms === true),
      group,
      expect,
      voters,
      // A member with an empty log knows no voters, and assumes that they are like itself.
      isInMemory:
        (this.#voters.count > 0 || !this.#options.storage.isDurable) &&
        this.#voters.unreachable.every((voter) => lost.has(voter) || lost.isVolatile(voter)),
      isDormant: this.#options.isDormant(),
      rival: this.#servingRival,
      isRestoreBlocked: isCounted && this.#isRestoreBlocked,
      mayBeDiscarded: this.#mayBeDiscarded,
      areLinksDropping: this.#voters.areLinksDropping,
      members,
      known,
      isUnfit,
      isSearching: !directory.isBootstrapped,
      hasNoPeers: directory.peers().length === 0,
      isDuplicated: this.#options.problems.hasNodeProblem("duplicate-identity"),
    });
    const { silent } = this.#options.member.formation.wait;
    return silent.length === 0 ? reason : { ...reason, text: `${reason.text}. ${noAnswerFrom(silent)}` };
  }

  get #followsVoter(): boolean {
    const { raftNode } = this.#options.member;
    return raftNode !== undefined && (raftNode.seesVoter || raftNode.leader !== undefined);
  }

  /** This member gave up its backup to join an existing group, from which it has received nothing. */
  get #isRestoreBlocked(): boolean {
    return this.#voters.count === 0 && this.#options.problems.all.some(({ code }) => code === "restore-failed");
  }

  /** A discarded store looks like a deleted one, but a damaged store leaves a mark. */
  get #mayBeDiscarded(): boolean {
    const { isLost, peers } = this.#options.member.formation.lostStore;
    return !isLost && peers.size === 0 && this.#voters.isQuorumWiped;
  }

  get diskStuckText(): string {
    return `this node's disk is not responding to the writes of group \`${this.#options.group}\`: check the disk, or move the node to a different host`;
  }

  /**
   * The reason why a free member does not form the group, if that is not a lack of members, a rule or a backup that was
   * refused.
   */
  get #formingWaitReason(): OfflineReason | undefined {
    const { group, expect, neverForms, connections, roles } = this.#options;
    const { formation } = this.#options.member;
    if (formation.isUndecided) return { code: "waiting", text: undecidedText(group) };
    if (expect === undefined || this.#options.roleProblems.barrier !== undefined) return undefined;
    if (formation.restore.reason?.isRefused === true) return undefined;
    const { silent } = formation.wait;
    if (formation.lostStore.isLost && !(neverForms && formation.restore.isWaiting)) return this.#lostStoreReason;
    if (neverForms) return { code: "waiting", text: neverFormsText(group, silent, formation.restore.isWaiting) };
    const lost = [...formation.lostStore.peers].map((peer) => this.#options.describe(peer));
    const isRestoring = formation.isRestoring || connections.all.some(({ status }) => status.isRestoring);
    if (lost.length > 0 && !isRestoring) return { code: "waiting", text: peerLostStoreText(group, lost) };
    const others = connections.all.filter(
      (connection) => roles.mayVote(connection) && connection.status.neverForms !== true,
    );
    const asking = others
      .filter(({ status }) => status.isHoldingBack === true)
      .map(({ peer }) => this.#options.describe(peer));
    const hasEnough = silent.length === 0 && others.length + 1 - asking.length >= expect;
    if (others.length + 1 < expect || hasEnough) return undefined;
    return { code: "waiting", text: awaitsAnswersText(group, formation.wait, asking, this.#options.directory) };
  }

  /** Set while an initial voter lacks the answers that it needs to open the group. */
  get #openingWaitReason(): OfflineReason | undefined {
    const { wait } = this.#options.member.formation;
    if (wait.silent.length === 0) return undefined;
    return { code: "waiting", text: awaitsAnswersText(this.#options.group, wait, [], this.#options.directory) };
  }

  /** Undefined while the group is being restored, or if this member is about to join it. */
  get #lostStoreReason(): OfflineReason | undefined {
    const { group, connections, runtime } = this.#options;
    const { formation } = this.#options.member;
    if (formation.restore.isWaiting || connections.all.some(({ status }) => status.isRestoring || status.isOpen))
      return undefined;
    return { code: "store-lost", text: storeLostText(group, formation.lostStore.path, runtime.file?.previousPath) };
  }

  /** Set if this member lost its store, and has found members of its group, but no leader. */
  get lostWithoutQuorumText(): string | undefined {
    const { group, member, runtime, isObserver } = this.#options;
    const { formation } = member;
    const isStranded = member.raftNode !== undefined && formation.isLeaderlessForLong && !isObserver;
    return isStranded && formation.lostStore.isLost
      ? lostWithoutQuorumText(group, runtime.file?.previousPath)
      : undefined;
  }

  /** The reason to wait if this or another member has a backup to restore. */
  get #restoreWaitReason(): OfflineReason | undefined {
    const here = this.#options.member.formation.restore.reason;
    if (here?.isRefused === true) return { code: "restore-failed", text: here.text };
    const self = this.#selfStatus();
    const other = this.#options.connections.all.find((connection) => restoresBefore(connection, self));
    if (other === undefined) return here && { code: "waiting", text: here.text };
    const who = this.#options.describe(other.peer);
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
    if (raftNode === undefined || needed === undefined || !this.#voters.hasMajority) return undefined;
    const members = connections.all.filter((connection) => roles.mayVote(connection) && connection.status.canVote);
    const awaited = members.filter(({ status }) => status.index === 0).map(({ peer }) => this.#options.describe(peer));
    const absent = needed - 1 - members.length;
    if (absent > 0) awaited.push(`${absent} more to start`);
    const text = `group \`${group}\` was restored from a backup, and will serve once ${needed} voters have the state (\`expect\`)`;
    return { code: "waiting", text: awaited.length === 0 ? text : `${text}; waiting for ${awaited.join(", ")}` };
  }

  /**
   * True if only observers have this group's state, and new in-memory members follow them instead of forming a group.
   */
  get #isHeldByObserver(): boolean {
    const raftNode = this.#options.member.raftNode;
    if (raftNode === undefined || raftNode.leader !== undefined || this.#voters.connectedCount > 0) return false;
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
    return { who: this.#options.describe(rival.peer), hasState, own: raftNode.incarnation };
  }

  get storeHangReason(): string | undefined {
    const method = this.#options.customCalls?.unanswered;
    if (method === undefined) return undefined;
    const text = `the store of group \`${this.#options.group}\` is not responding to \`${method}\``;
    return `${text}: check whether its database is hanging, then restart the node`;
  }

  /** The advice if a majority is connected, but all of it joined with `leadership: "never"`. */
  get #noCandidateAdvice(): string | undefined {
    const { group, timing, connections } = this.#options;
    const raftNode = this.#options.member.raftNode;
    const here = (raftNode?.voters ?? []).filter((voter) => this.#voters.isReachable(voter));
    const mayLead = (voter: MemberId): boolean =>
      voter === raftNode?.self
        ? timing.neverLeads !== true
        : connections.get(peerOf(voter))?.status.neverLeads !== true;
    if (here.length * 2 <= this.#voters.count || here.some(mayLead)) return undefined;
    // This member gets a vote soon, and can lead then.
    if (connections.all.some(({ status }) => couldLead(status, raftNode?.incarnation))) return undefined;
    const missing = this.#voters.missingDetails.map(({ who }) => who).sort();
    const start = missing.length === 0 ? "" : `restart ${missing.join(" or ")}, or `;
    const one = raftNode?.isOpen === true ? "start one more member" : "restart one of the connected voters";
    const fix = `${start}${one} with a different \`leadership\``;
    return `group \`${group}\` cannot elect a leader, because all reachable voters joined with \`leadership: "never"\`: ${fix}`;
  }

  #selfStatus(): PeerStatus {
    return { peer: this.#options.selfId, status: this.#options.member.status() };
  }
}
