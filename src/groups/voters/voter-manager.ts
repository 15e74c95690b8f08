import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import { peerOf } from "../log/member-id.ts";
import type { RemovalAnswer } from "../peers/frame-codecs.ts";
import { candidatesOf, canTakeOver, diskViewOf, type GroupView, memberOf } from "./group-view.ts";
import { CAUGHT_UP_ENTRIES, LearnerTracker } from "./learner-tracker.ts";
import { isFirstPod, podsKeepingVotes } from "./ordinal-rule.ts";
import { RemovalRequests } from "./removal-requests.ts";
import { Vacancies } from "./vacancies.ts";
import { irreplaceableVoter } from "./vote-swap-rule.ts";
import { SWAP_AFTER_TICKS, type SwapperView, VoteSwapper } from "./vote-swapper.ts";
import { type Closes, decideMembership, type MembershipChange, type MembershipView } from "./voter-change-rule.ts";
import { VoterLiveness, type VoterLivenessTiming } from "./voter-liveness.ts";

export interface VoterManagerTiming extends VoterLivenessTiming {
  /** How long a learner must be connected before it is promoted. Each removal of a peer doubles its waiting time. */
  readonly promoteAfterTicks: number;
}

/**
 * Decides which members vote: promotes learners and replaces dead voters. Time is counted in ticks of a leader with a
 * quorum, so that a leader that was partitioned or suspended does not mistake others for dead.
 */
export class VoterManager {
  readonly swapper = new VoteSwapper();
  readonly learners: LearnerTracker;
  readonly vacancies: Vacancies;
  readonly #liveness: VoterLiveness;
  readonly #writtenOff = new RemovalRequests();
  #isMovingVotes = false;
  /** The last odd number of voters in this term. */
  #oddCount: number | undefined;
  /** Members that asked to leave. */
  #leaving: ReadonlySet<MemberId> = new Set();
  /** The closing voters that keep their votes. See `podsKeepingVotes` and `irreplaceableVoter`. */
  #kept: readonly MemberId[] = [];

  /** @param removals - see `LearnerTracker` */
  constructor(timing: VoterManagerTiming, removals: Map<PeerId, number>) {
    this.#liveness = new VoterLiveness(timing);
    this.learners = new LearnerTracker(timing.promoteAfterTicks, removals);
    this.vacancies = new Vacancies(timing.heartbeatTicks, this.#liveness, this.learners);
  }

  /** All voters are connected, and no learner will get a vote unless something changes. */
  get isComplete(): boolean {
    return this.vacancies.isComplete && !this.swapper.isExpected;
  }

  /** The voters will change if those that are closing stay a little longer. */
  get isMovingVotes(): boolean {
    return this.#isMovingVotes;
  }

  /**
   * Counts ticks.
   *
   * @returns the change of the voters that is due
   */
  tick(count: number, view: GroupView): MembershipChange | undefined {
    this.#liveness.tick(count, view);
    this.#leaving = this.#leavingVoters(view);
    const learners = this.learners.tick(count, view);
    const unfit = new Set(view.voters.filter((voter) => view.roles?.refuses("vote", peerOf(voter))));
    const disks = diskViewOf(view);
    this.vacancies.update(view, {
      disks,
      learners,
      leaving: this.#leaving,
      isAnyUnfit: unfit.size > 0,
      kept: this.#kept,
    });
    if (view.voters.length % 2 === 1) this.#oddCount = view.voters.length;
    const heard = this.#liveness.heard(view);
    const dead = new Set(this.#liveness.dead(view));
    // A learner answers no appends yet, so being connected is enough. A store that its peer has lost may have answered
    // a moment ago.
    const living = [view.self, ...heard, ...learners].filter((member) => !dead.has(member));
    const membership: MembershipView = {
      ...disks,
      self: view.self,
      closes: this.#closesOf(view, learners, living),
      keptPods: this.#kept.filter((voter) => isFirstPod(view, voter)),
      promotable: this.learners.promotable(view, learners),
      votersNeeded: view.votersNeeded,
      dead,
      leaving: this.#leaving,
      writtenOff: new Set(
        this.#writtenOff.tick(count).filter((voter) => this.#liveness.removalAnswerFor(voter, view).answer === "due"),
      ),
      heard: new Set(living),
      maxVoters: view.maxVoters,
      isSwapping: this.swapper.isInFlight,
      // A leader that inherits an even number assumes that its predecessor started a succession, unless the group was
      // formed with that many.
      succession: view.roles && {
        unfit,
        votersBefore: this.#oddCount ?? (view.voters.length === view.expect ? view.expect : view.voters.length - 1),
        isOwn: this.#oddCount !== undefined,
      },
    };
    this.#isMovingVotes = mayMoveVotes(view, membership);
    const change = decideMembership(membership);
    const swapStep = this.swapper.tick(count, this.#swapperView(view, membership, learners), change !== undefined);
    return change ?? swapStep;
  }

  /**
   * Handles an operator's request to remove this voter. It is removed if it counts as lost. Otherwise the request is
   * dropped, because the operator's node may report to its caller that the voter stays. That node repeats the request
   * if the caller is still waiting.
   *
   * @returns undefined if the member is not a voter
   */
  writeOff(voter: MemberId, view: GroupView): { readonly answer: RemovalAnswer; readonly waitMs: number } | undefined {
    if (!view.voters.includes(voter)) return undefined;
    const removal = this.#liveness.removalAnswerFor(voter, view);
    if (removal.answer === "due") this.#writtenOff.note(voter);
    else this.#writtenOff.forget(voter);
    return removal;
  }

  /**
   * Only a voter that was replaced or written off waits longer for its next promotion, until it closes gracefully as a
   * voter.
   */
  onRemoved({ member, newcomer, displaced }: MembershipChange, history: GroupView["history"]): void {
    const peer = peerOf(member);
    if (this.#leaving.has(member) || history.isClosing(member)) {
      this.learners.onVoterLeft(peer);
      return;
    }
    if (newcomer === undefined && !this.#writtenOff.has(member)) return;
    this.learners.doubleWaitingTime(peer, displaced !== undefined);
  }

  #swapperView(view: GroupView, membership: MembershipView, learners: readonly MemberId[]): SwapperView {
    const { self, progress, commit, claims, ordinalOf, zoneOf } = view;
    const upToDate = progress.filter(
      ({ state, match }) => state === "replicate" && match + CAUGHT_UP_ENTRIES >= commit,
    );
    const healthy = [self, ...upToDate.map(({ member }) => member)].filter(
      (voter) => membership.heard.has(voter) && claims.has(voter),
    );
    const claimants = membership.promotable.filter((one) => this.learners.waitedTicks(one) >= SWAP_AFTER_TICKS);
    return { ...membership, claims, ordinalOf, zoneOf, learners, claimants, healthy: new Set(healthy) };
  }

  /** A member without a disk leaves once it has recorded its work, which takes precedence. */
  #closesOf(view: GroupView, learners: readonly MemberId[], living: readonly MemberId[]): Closes | undefined {
    const { voters, history, others } = view;
    const all = voters.filter((voter) => history.isClosing(voter) && !this.#leaving.has(voter));
    const staying = voters.filter(
      (voter) => living.includes(voter) && !all.includes(voter) && !this.#leaving.has(voter),
    );
    const mayKeep = all.length > 0 && staying.length * 2 > voters.length;
    const irreplaceable = (closing: readonly MemberId[]): MemberId | undefined =>
      irreplaceableVoter({ ...view, closing, learners }, history);
    const pods = all.filter((voter) => isFirstPod(view, voter) && !history.isVolatile(voter));
    this.#kept =
      pods.length > 0
        ? podsKeepingVotes(view, pods, stayingOnDisk(view))
        : all.filter((voter) => mayKeep && voter === irreplaceable(all));
    const closing = all.filter((voter) => !this.#kept.includes(voter));
    if (closing.length === 0) return undefined;
    // A voter that would keep its vote by itself is due only with the others, because the whole fleet may be stopping.
    const isDue = (voter: MemberId): boolean =>
      (irreplaceable([voter]) === voter ? closing : [voter]).every((one) => history.isCloseDue(one));
    const nextLeaders = others.filter(({ status }) => canTakeOver(status)).map(memberOf);
    return {
      closing: new Set(closing),
      due: new Set(closing.filter(isDue)),
      successors: learners.filter((member) => this.learners.maySucceed(member)),
      nextLeaders: new Set(nextLeaders.filter((member) => living.includes(member) || !voters.includes(member))),
    };
  }

  #leavingVoters({ self, isLeaving, others }: GroupView): Set<MemberId> {
    const leaving = others.filter(({ status }) => status.isLeaving).map(memberOf);
    return new Set(isLeaving ? [self, ...leaving] : leaving);
  }
}

/** The members on disk that may vote and are neither closing nor leaving, the leader included. */
function stayingOnDisk(view: GroupView): readonly MemberId[] {
  const { self, history, isLeaving } = view;
  const members = [...(isLeaving || history.isClosing(self) ? [] : [self]), ...candidatesOf(view).map(memberOf)];
  return members.filter((member) => !history.isVolatile(member));
}

/**
 * True if a change is due once all closes are, all learners have caught up, and all connected members have answered.
 */
function mayMoveVotes(view: GroupView, membership: MembershipView): boolean {
  const { closes, dead, voters, keptPods = [] } = membership;
  // A swap is half done, and three first pods are no majority of six voters.
  if (closes === undefined) return keptPods.length > 0 && voters.length > LIMITS.votersMax;
  const learners = candidatesOf(view)
    .map(memberOf)
    .filter((member) => !voters.includes(member));
  const heard = new Set([view.self, ...view.others.map(memberOf)].filter((member) => !dead.has(member)));
  const later = { ...closes, due: closes.closing, successors: learners };
  return decideMembership({ ...membership, promotable: learners, heard, closes: later }) !== undefined;
}
