import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Index, MemberId, ProgressStatus } from "../../raft/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { memberId, peerOf } from "../log/member-id.ts";
import type { RemovalAnswer } from "../peers/frame-codecs.ts";
import { isStaying, type MemberStatus, NO_STORE } from "../peers/member-status-codec.ts";
import type { RolePermissions } from "../peers/role-permissions.ts";
import type { MemberHistory } from "./member-history.ts";
import { byClaim, irreplaceableVoter, type VoteClaim } from "./vote-swap-rule.ts";
import { SWAP_AFTER_TICKS, type SwapperView, VoteSwapper } from "./vote-swapper.ts";
import {
  addable,
  type Closes,
  type DiskView,
  decideMembership,
  type MembershipChange,
  type MembershipView,
  mayReplace,
  votersTarget,
} from "./voter-change-rule.ts";

/** A learner that lacks at most this many entries counts as caught up. */
const CAUGHT_UP_ENTRIES = 1_000;
/** Members report their progress once per second. Older reports do not count. */
const REPORTED_TICKS_MAX = 2_500 / TICK_MS;
/** A voter whose last answer is at most this old counts as responsive. */
const HEARD_HEARTBEATS = 2;
const BUSY_HEARTBEATS = 8;
/** A voter is missing after this many unanswered heartbeats. */
const MISSED_HEARTBEATS = 4;
/** A voter without a disk is dead after being disconnected this long. Its process has either exited or will come back as a new member. */
const GONE_TICKS = 1_000 / TICK_MS;

/** Outages double a peer's waiting time at most this often, so that it regains its vote within ten seconds. A process that crashes sooner gets none. */
const OUTAGE_DOUBLINGS_MAX = 2;

/** An operator's node repeats its request more often than this. */
const REQUEST_TICKS = 2_000 / TICK_MS;

export interface VoterManagerTiming {
  readonly heartbeatTicks: number;
  /** How long a learner must be connected before it is promoted. Each removal of a peer doubles its waiting time. */
  readonly promoteAfterTicks: number;
  /** How long a voter must be unresponsive before it counts as dead. */
  readonly removeDeadAfterTicks: number;
}

/** The state of the group, at each tick of a leader that has a quorum. */
export interface GroupView {
  readonly self: MemberId;
  readonly voters: readonly MemberId[];
  /** The progress of the other voters. */
  readonly progress: readonly ProgressStatus[];
  /** All connected members, of any incarnation. */
  readonly others: readonly { readonly peer: PeerId; readonly status: MemberStatus }[];
  readonly incarnation: string;
  readonly commit: Index;
  /** What the members last reported, the leader included. */
  readonly history: Pick<MemberHistory, "isVolatile" | "neverForms" | "isClosing" | "isCloseDue">;
  /** The leader joined with `leadership: "never"`. */
  readonly neverLeads: boolean;
  /** The leader itself wants to leave. */
  readonly isLeaving: boolean;
  readonly maxVoters: number;
  readonly floor: number;
  /** This leader's `expect` option, which is probably the number of initial members. */
  readonly expect?: number | undefined;
  /** The number of voters that a restored group needs before it serves. */
  readonly votersNeeded?: number | undefined;
  /** True if the peer may vote, and its state machine can apply everything that the group agreed on. Undefined until both are known. */
  canVote(peer: PeerId): boolean | undefined;
  /** Undefined in a group without `require`. */
  readonly roles?: Pick<RolePermissions, "refuses"> | undefined;
  /** True while discovery lists the peer. Discovery drops a killed process after about 10 s. */
  isDiscovered(peer: PeerId): boolean;
  /** See `JoinOrder.rankOf`. */
  rankOf(peer: PeerId): number;
  /** See `SwapView`. */
  readonly claims: ReadonlyMap<MemberId, VoteClaim>;
}

/** The last report of a member, the commit index at that moment, and the ticks since then. */
interface MemberReport {
  readonly status: MemberStatus;
  readonly commit: Index;
  ticks: number;
}

/**
 * Decides which members vote: promotes learners and replaces dead voters. Time is counted in ticks of a leader with a quorum, so that a leader that was
 * partitioned or suspended does not mistake others for dead.
 */
export class VoterManager {
  readonly swapper = new VoteSwapper();
  readonly #timing: VoterManagerTiming;
  readonly #reachableTicks = new Map<MemberId, number>();
  readonly #reports = new Map<PeerId, MemberReport>();
  readonly #removals: Map<PeerId, number>;
  readonly #writtenOff = new RemovalRequests();
  /** Ticks since each voter without a disk lost its connection. */
  readonly #goneTicks = new Map<MemberId, number>();
  #ticks = 0;
  /** Learners that could be promoted now. */
  #vacancies: ReadonlySet<PeerId> = new Set();
  /** Members that have not reported their state machine yet. */
  #unknown: ReadonlySet<PeerId> = new Set();
  /** Members that may not vote, so no voter slot is open for them. */
  #barred: ReadonlySet<PeerId> = new Set();
  #isGrowing = false;
  #isComplete = false;
  #isMovingVotes = false;
  /** The last odd number of voters in this term. */
  #oddCount: number | undefined;
  /** Members that asked to leave. */
  #leaving: ReadonlySet<MemberId> = new Set();
  /** Learners that had caught up when a voter left. They skip the waiting time, because a group of three survives no failure until one is promoted. */
  #successors = new Set<MemberId>();
  /** Members that got the vote of a closing voter, for as long as a different one is missing. Their promotion has not made the group whole. */
  readonly #standIns = new Set<MemberId>();
  /** Learners that missed a roll call. They never skip the waiting time, or they would delay those that answer. */
  readonly #silent = new Set<MemberId>();
  /** The closing voter that keeps its vote. See `irreplaceableVoter`. */
  #kept: MemberId | undefined;

  /** @param removals - how often the waiting time of each peer is doubled. It outlives this term of leadership */
  constructor(timing: VoterManagerTiming, removals: Map<PeerId, number>) {
    this.#timing = timing;
    this.#removals = removals;
  }

  /** All voters are connected, and no learner will get a vote unless something changes. */
  get isComplete(): boolean {
    return this.#isComplete && !this.swapper.isExpected;
  }

  /** The voters will change if those that are closing stay a little longer. */
  get isMovingVotes(): boolean {
    return this.#isMovingVotes;
  }

  /** The learners that have caught up. */
  get learners(): readonly MemberId[] {
    return [...this.#reachableTicks.keys()];
  }

  /** Counts ticks. @returns the change of the voters that is due */
  tick(count: number, view: GroupView): MembershipChange | undefined {
    this.#ticks += count;
    this.#trackReports(count, view);
    this.#countDisconnectedTicks(count, view);
    this.#leaving = this.#leavingVoters(view);
    const readers = this.#caughtUpLearners(view);
    this.#countReachableTicks(count, readers);
    const unfit = new Set(view.voters.filter((voter) => view.roles?.refuses("vote", peerOf(voter))));
    const disks = diskViewOf(view);
    this.#updateVacancies(view, disks, readers, unfit.size > 0);
    if (view.voters.length % 2 === 1) this.#oddCount = view.voters.length;
    const heard = this.#heardVoters(view);
    const dead = new Set(this.#deadVoters(view));
    // A learner answers no appends yet, so being connected is enough. A store that its peer has lost may have answered a moment ago.
    const living = [view.self, ...heard, ...readers].filter((member) => !dead.has(member));
    const membership: MembershipView = {
      ...disks,
      self: view.self,
      closes: this.#closesOf(view, readers, living),
      spares: this.#promotableLearners(view, readers),
      votersNeeded: view.votersNeeded,
      dead,
      leaving: this.#leaving,
      writtenOff: new Set(
        this.#writtenOff.tick(count).filter((voter) => this.#removalAnswerFor(voter, view).answer === "due"),
      ),
      heard: new Set(living),
      maxVoters: view.maxVoters,
      isSwapping: this.swapper.isInFlight,
      // A leader that inherits an even number assumes that its predecessor started a succession, unless the group was formed with that many.
      succession: view.roles && {
        unfit,
        votersBefore: this.#oddCount ?? (view.voters.length === view.expect ? view.expect : view.voters.length - 1),
        isOwn: this.#oddCount !== undefined,
      },
    };
    this.#isMovingVotes = mayMoveVotes(view, membership);
    const change = decideMembership(membership);
    const swapStep = this.swapper.tick(count, this.#swapperView(view, membership, readers), change !== undefined);
    return change ?? swapStep;
  }

  /**
   * True if this member could be promoted, or if the number of voters is about to grow. Undefined until the member has reported its state machine, because a
   * wrong "no" would let a deploy continue too soon.
   */
  isVacantFor(peer: PeerId): boolean | undefined {
    if (this.#barred.has(peer)) return false;
    if (this.#unknown.has(peer)) return undefined;
    for (const member of this.#standIns) if (peerOf(member) === peer) return true;
    return this.#isGrowing || this.#vacancies.has(peer);
  }

  /**
   * Handles an operator's request to remove this voter. It is removed if it counts as lost. Otherwise the request is dropped, because the operator's node may
   * report to its caller that the voter stays. That node repeats the request if the caller is still waiting.
   *
   * @returns undefined if the member is not a voter
   */
  writeOff(voter: MemberId, view: GroupView): { readonly answer: RemovalAnswer; readonly waitMs: number } | undefined {
    if (!view.voters.includes(voter)) return undefined;
    const removal = this.#removalAnswerFor(voter, view);
    if (removal.answer === "due") this.#writtenOff.note(voter);
    else this.#writtenOff.forget(voter);
    return removal;
  }

  /** A learner did not answer, so its waiting time restarts, as for a new member. */
  onSilent(member: MemberId): void {
    if (!this.#reachableTicks.has(member)) return;
    this.#reachableTicks.set(member, 0);
    this.#successors.delete(member);
    this.#silent.add(member);
  }

  onAdded({ member, isUrgent }: MembershipChange): void {
    if (isUrgent === true) this.#standIns.add(member);
  }

  /** Only a voter that was replaced or written off waits longer for its next promotion, until it closes gracefully as a voter. */
  onRemoved({ member, newcomer, displaced }: MembershipChange, history: GroupView["history"]): void {
    const peer = peerOf(member);
    if (this.#leaving.has(member) || history.isClosing(member)) {
      this.#removals.delete(peer);
      this.#successors = new Set([...this.#reachableTicks.keys()].filter((one) => !this.#silent.has(one)));
      return;
    }
    if (newcomer === undefined && !this.#writtenOff.has(member)) return;
    const doublings = (this.#removals.get(peer) ?? 0) + 1;
    // A swap that was undone shows that the member does not work as a voter, so those attempts keep getting rarer.
    this.#removals.set(peer, displaced === undefined ? Math.min(doublings, OUTAGE_DOUBLINGS_MAX) : doublings);
    if (this.#removals.size > LIMITS.bondsMax) this.#removals.delete(this.#removals.keys().next().value as PeerId);
  }

  #swapperView(view: GroupView, membership: MembershipView, learners: readonly MemberId[]): SwapperView {
    const { self, progress, commit, claims } = view;
    const upToDate = progress.filter(
      ({ state, match }) => state === "replicate" && match + CAUGHT_UP_ENTRIES >= commit,
    );
    const healthy = [self, ...upToDate.map(({ member }) => member)].filter(
      (voter) => membership.heard.has(voter) && claims.has(voter),
    );
    const claimants = membership.spares.filter((one) => (this.#reachableTicks.get(one) ?? 0) >= SWAP_AFTER_TICKS);
    return { ...membership, claims, learners, claimants, healthy: new Set(healthy) };
  }

  /** The other voters that answered just now. A close cannot wait for a quiet moment, so a busy voter counts for longer then, while it is connected. */
  #heardVoters({ voters, progress, others, history }: GroupView): readonly MemberId[] {
    const isAnyClosing =
      others.some(({ status }) => status.isClosing === true) && voters.some((one) => history.isClosing(one));
    const isHeard = ({ member, silentTicks }: ProgressStatus): boolean => {
      if (!isAnyClosing) return silentTicks <= HEARD_HEARTBEATS * this.#timing.heartbeatTicks;
      return (
        silentTicks <= BUSY_HEARTBEATS * this.#timing.heartbeatTicks && others.some((seen) => memberOf(seen) === member)
      );
    };
    return progress.filter(isHeard).map(({ member }) => member);
  }

  /** A member without a disk leaves once it has recorded its work, which takes precedence. */
  #closesOf(view: GroupView, readers: readonly MemberId[], living: readonly MemberId[]): Closes | undefined {
    const { voters, history, others } = view;
    const all = voters.filter((voter) => history.isClosing(voter) && !this.#leaving.has(voter));
    const staying = voters.filter(
      (voter) => living.includes(voter) && !all.includes(voter) && !this.#leaving.has(voter),
    );
    const mayKeep = all.length > 0 && staying.length * 2 > voters.length;
    this.#kept = mayKeep ? irreplaceableVoter({ ...view, closing: all, learners: readers }, history) : undefined;
    const closing = all.filter((voter) => voter !== this.#kept);
    if (closing.length === 0) return undefined;
    // A voter that would keep its vote by itself is due only with the others, because the whole fleet may be stopping.
    const isFirstPod = (voter: MemberId): boolean =>
      irreplaceableVoter({ ...view, closing: [voter], learners: readers }, history) === voter;
    const isDue = (voter: MemberId): boolean =>
      (isFirstPod(voter) ? closing : [voter]).every((one) => history.isCloseDue(one));
    const heirs = others.filter(({ status }) => isHeir(status)).map(memberOf);
    return {
      closing: new Set(closing),
      due: new Set(closing.filter(isDue)),
      successors: readers.filter((member) => !this.#silent.has(member) || this.#isReadyForPromotion(member)),
      heirs: new Set(heirs.filter((member) => living.includes(member) || !voters.includes(member))),
    };
  }

  /**
   * Learners that have caught up, most useful first and silent ones last. This includes a peer whose previous store is still a voter: that store counts as dead and is removed
   * first, so that no peer ever has two votes. In a restored group the first entry is the whole state, so a learner must have it.
   */
  #caughtUpLearners({ others, incarnation, commit, voters, canVote, votersNeeded, rankOf }: GroupView): MemberId[] {
    return candidatesOf({ others, incarnation, canVote })
      .filter(({ status }) => status.role === "reader")
      .filter(({ status }) => votersNeeded === undefined || status.index > 0)
      .filter(({ peer }) => this.#isCaughtUp(peer, commit))
      .filter((seen) => !voters.includes(memberOf(seen)))
      .sort((a, b) => byUse(a, b, rankOf))
      .map(memberOf)
      .sort((a, b) => Number(this.#silent.has(a)) - Number(this.#silent.has(b)));
  }

  /**
   * Finds the learners that could be promoted, because a voter is missing, unfit or about to leave, or because this learner would allow more voters. A slot
   * that needs yet another learner does not count, because one node's startup must not depend on another's.
   */
  #updateVacancies(view: GroupView, disks: DiskView, readers: readonly MemberId[], isAnyUnfit: boolean): void {
    const { self, voters, maxVoters, floor, roles } = view;
    const missing = this.#missingVoters(view);
    const spares = readers.filter((member) => this.#isReadyForPromotion(member));
    const hasRoomFor = (learners: readonly MemberId[]): boolean =>
      voters.length < votersTarget(voters.length + addable(disks, [...new Set(learners)]).length, maxVoters, floor);
    // A voter that died just before this learner joined looks alive for a few heartbeats, so each voter must answer once more. Raft counts the current ticks
    // later, hence one heartbeat less.
    const unheardBy = (member: MemberId): MemberId[] => {
      const heardWithin = (this.#reachableTicks.get(member) ?? 0) - this.#timing.heartbeatTicks;
      return view.progress.filter(({ silentTicks }) => silentTicks >= heardWithin).map((voter) => voter.member);
    };
    const isVacant = (member: MemberId): boolean =>
      (isAnyUnfit && mayReplace(disks, self, member)) ||
      [...missing, ...unheardBy(member)].some((voter) => voter !== this.#kept && mayReplace(disks, voter, member)) ||
      hasRoomFor([...spares, member]);
    // A member that lost its vote while it was away may not know that yet.
    const candidates = candidatesOf(view).filter((seen) => !voters.includes(memberOf(seen)));
    this.#isGrowing = hasRoomFor(spares);
    if (this.#standIns.size > 0) {
      // A dead voter that no learner can replace is not worth waiting for.
      const hopeless = candidates.length > 0 ? [] : this.#deadVoters(view);
      if (missing.every((voter) => hopeless.includes(voter))) this.#standIns.clear();
    }
    const isThere = (voter: MemberId): boolean =>
      voter === self || view.others.some((seen) => memberOf(seen) === voter);
    this.#isComplete = voters.every(isThere) && !hasRoomFor(candidates.map(memberOf));
    if (roles !== undefined || this.#barred.size > 0)
      this.#barred = new Set(view.others.map(({ peer }) => peer).filter((peer) => roles?.refuses("vote", peer)));
    this.#unknown = new Set(view.others.map(({ peer }) => peer).filter((peer) => view.canVote(peer) === undefined));
    this.#vacancies = new Set(candidates.filter((seen) => isVacant(memberOf(seen))).map(({ peer }) => peer));
  }

  /**
   * The voters that are missing or about to be. Right after an election, all count as missing until each has had time to answer. Raft counts the current
   * ticks later, so that time is one heartbeat longer.
   */
  #missingVoters({ self, voters, progress, others, history }: GroupView): readonly MemberId[] {
    const { heartbeatTicks } = this.#timing;
    const ticksMax = MISSED_HEARTBEATS * heartbeatTicks;
    if (this.#ticks <= ticksMax + heartbeatTicks) return voters;
    const isThere = ({ member, silentTicks }: ProgressStatus): boolean =>
      silentTicks <= ticksMax && others.some((seen) => memberOf(seen) === member);
    const there = [self, ...progress.filter(isThere).map(({ member }) => member)];
    return voters.filter((voter) => !there.includes(voter) || this.#leaving.has(voter) || history.isClosing(voter));
  }

  #countDisconnectedTicks(count: number, { progress, others, history }: GroupView): void {
    const gone = progress
      .map(({ member }) => member)
      .filter((member) => history.isVolatile(member) && !others.some(({ peer }) => peer === peerOf(member)));
    for (const member of [...this.#goneTicks.keys()]) if (!gone.includes(member)) this.#goneTicks.delete(member);
    for (const member of gone) this.#goneTicks.set(member, (this.#goneTicks.get(member) ?? 0) + count);
  }

  #trackReports(count: number, { others, commit }: GroupView): void {
    const peers = new Set(others.map(({ peer }) => peer));
    for (const peer of [...this.#reports.keys()]) if (!peers.has(peer)) this.#reports.delete(peer);
    for (const { peer, status } of others) {
      const known = this.#reports.get(peer);
      if (known?.status === status) known.ticks += count;
      else this.#reports.set(peer, { status, commit, ticks: 0 });
    }
  }

  /** Compares a report with the commit index at the time of the report, because under load more is committed between two reports than a learner may lack. */
  #isCaughtUp(peer: PeerId, commit: Index): boolean {
    const report = this.#reports.get(peer);
    if (report === undefined) return false;
    const isRecent = report.ticks <= REPORTED_TICKS_MAX;
    return report.status.index + CAUGHT_UP_ENTRIES >= (isRecent ? report.commit : commit);
  }

  /**
   * A voter whose connection just broke must keep its vote. So an unresponsive voter counts as lost only if a learner would replace it anyway, or if discovery
   * no longer lists its node.
   */
  #removalAnswerFor(voter: MemberId, view: GroupView): { readonly answer: RemovalAnswer; readonly waitMs: number } {
    const { heartbeatTicks, removeDeadAfterTicks } = this.#timing;
    if (this.#deadVoters(view).includes(voter)) return { answer: "due", waitMs: 0 };
    // To a new leader, all voters look alive until each has had time to answer.
    const isNew = this.#ticks <= (HEARD_HEARTBEATS + 1) * heartbeatTicks;
    if (!isNew && this.#isResponsive(voter, view)) {
      const others = view.voters.filter((other) => other !== voter);
      const isMajority = others.filter((other) => this.#isResponsive(other, view)).length * 2 > others.length;
      return { answer: isMajority ? "answers" : "needed", waitMs: 0 };
    }
    const silentTicks = view.progress.find(({ member }) => member === voter)?.silentTicks ?? 0;
    const isMissing = silentTicks > MISSED_HEARTBEATS * heartbeatTicks && !view.isDiscovered(peerOf(voter));
    const waitMs = (removeDeadAfterTicks - silentTicks) * TICK_MS;
    return isMissing ? { answer: "due", waitMs: 0 } : { answer: "heard-lately", waitMs };
  }

  /** True if the voter is connected, and answered just now. */
  #isResponsive(voter: MemberId, { self, progress, others }: GroupView): boolean {
    if (voter === self) return true;
    const silentTicks = progress.find(({ member }) => member === voter)?.silentTicks ?? 0;
    const isConnected = others.some((seen) => memberOf(seen) === voter);
    return isConnected && silentTicks <= HEARD_HEARTBEATS * this.#timing.heartbeatTicks;
  }

  #leavingVoters({ self, isLeaving, others }: GroupView): Set<MemberId> {
    const leaving = others.filter(({ status }) => status.isLeaving).map(memberOf);
    return new Set(isLeaving ? [self, ...leaving] : leaving);
  }

  #countReachableTicks(count: number, readers: readonly MemberId[]): void {
    for (const member of [...this.#reachableTicks.keys()])
      if (!readers.includes(member)) this.#reachableTicks.delete(member);
    for (const set of [this.#successors, this.#silent])
      for (const member of set) if (!readers.includes(member)) set.delete(member);
    for (const member of readers) this.#reachableTicks.set(member, (this.#reachableTicks.get(member) ?? 0) + count);
  }

  /** Nothing is served until a restored group has its voters, so they skip the waiting time. It gets none next to a serving rival, or both would serve. */
  #promotableLearners(
    { votersNeeded, others, incarnation }: GroupView,
    readers: readonly MemberId[],
  ): readonly MemberId[] {
    if (votersNeeded === undefined) return readers.filter((member) => this.#isReadyForPromotion(member));
    return others.some(({ status }) => status.isServing && status.incarnation !== incarnation) ? [] : readers;
  }

  #isReadyForPromotion(member: MemberId): boolean {
    const penalty = 2 ** Math.min(this.#removals.get(peerOf(member)) ?? 0, 10);
    if (penalty === 1 && this.#successors.has(member)) return true;
    return (this.#reachableTicks.get(member) ?? 0) >= this.#timing.promoteAfterTicks * penalty;
  }

  #deadVoters({ progress, others, roles }: GroupView): MemberId[] {
    return progress
      .filter(({ member, silentTicks }) => {
        const now = others.find(({ peer }) => peer === peerOf(member));
        // A peer does not report its store until the store is open.
        const isReported = now !== undefined && now.status.storeId !== NO_STORE;
        const hasAnotherStore = isReported && memberOf(now) !== member;
        const isGone = (this.#goneTicks.get(member) ?? 0) >= GONE_TICKS;
        // A voter that is no longer admitted as a member has lost its connection and cannot reconnect.
        if (roles?.refuses("member", peerOf(member)) === true) return true;
        return hasAnotherStore || isGone || silentTicks >= this.#timing.removeDeadAfterTicks;
      })
      .map(({ member }) => member);
  }
}

/** Members that may be promoted. */
function candidatesOf({ others, incarnation, canVote }: Pick<GroupView, "others" | "incarnation" | "canVote">) {
  return others.filter(({ peer, status }) => {
    return status.incarnation === incarnation && status.isEligible && isStaying(status) && canVote(peer) === true;
  });
}

/** True if the member can take over from a leader that closes, and then move that leader's vote. */
export function isHeir(status: MemberStatus): boolean {
  return status.isClosing === false && !status.isLeaving && !status.neverLeads && !status.isFull && !status.isUnfit;
}

function diskViewOf({ voters, floor, others, history, votersNeeded, neverLeads }: GroupView): DiskView {
  const mayLead = (seen: GroupView["others"][number]): boolean =>
    !seen.status.neverLeads && voters.includes(memberOf(seen));
  return {
    voters,
    floor,
    volatile: new Set([...voters, ...others.map(memberOf)].filter((member) => history.isVolatile(member))),
    takesAnyVoter: votersNeeded !== undefined || (neverLeads && !others.some(mayLead)),
  };
}

/** True if a change is due once all closes are, all learners have caught up, and all connected members have answered. */
function mayMoveVotes(view: GroupView, membership: MembershipView): boolean {
  const { closes, dead, voters } = membership;
  if (closes === undefined) return false;
  const learners = candidatesOf(view)
    .map(memberOf)
    .filter((member) => !voters.includes(member));
  const heard = new Set([view.self, ...view.others.map(memberOf)].filter((member) => !dead.has(member)));
  const later = { ...closes, due: closes.closing, successors: learners };
  return decideMembership({ ...membership, spares: learners, heard, closes: later }) !== undefined;
}

/** Members that could lead come first, and then those with the best claim. */
function byUse(a: GroupView["others"][number], b: GroupView["others"][number], rankOf: GroupView["rankOf"]): number {
  const claimOf = ({ peer, status }: typeof a) => ({ neverForms: status.neverForms === true, rank: rankOf(peer) });
  const order = Number(a.status.neverLeads) - Number(b.status.neverLeads) || byClaim(claimOf(a), claimOf(b));
  return order || (memberOf(a) < memberOf(b) ? -1 : 1);
}

function memberOf({ peer, status }: { readonly peer: PeerId; readonly status: MemberStatus }): MemberId {
  return memberId(peer, status.storeId);
}

/**
 * Voters that an operator asked to remove.
 * A request expires unless it is repeated, so that an interrupted command cannot remove a voter later. It is also dropped when the voter answers, and when the
 * leader's term ends.
 */
class RemovalRequests {
  readonly #ticksLeft = new Map<MemberId, number>();

  /** The caller has checked that this is a voter, so the map never outgrows the set of voters. */
  note(voter: MemberId): void {
    this.#ticksLeft.set(voter, REQUEST_TICKS);
  }

  has(voter: MemberId): boolean {
    return this.#ticksLeft.has(voter);
  }

  forget(voter: MemberId): void {
    this.#ticksLeft.delete(voter);
  }

  /** Counts ticks. @returns the voters whose requests are in force */
  tick(count: number): readonly MemberId[] {
    for (const [voter, ticks] of [...this.#ticksLeft]) {
      if (ticks > count) this.#ticksLeft.set(voter, ticks - count);
      else this.#ticksLeft.delete(voter);
    }
    return [...this.#ticksLeft.keys()];
  }
}
