import type { PeerId } from "../../identity/index.ts";
import type { MemberId } from "../../raft/index.ts";
import { peerOf } from "../log/member-id.ts";
import { candidatesOf, type GroupView, memberOf } from "./group-view.ts";
import type { LearnerTracker } from "./learner-tracker.ts";
import { addable, type DiskView, type MembershipChange, mayReplace, votersTarget } from "./voter-change-rule.ts";
import type { VoterLiveness } from "./voter-liveness.ts";

/** What `VoterManager` has found in this tick. */
interface Findings {
  readonly disks: DiskView;
  /** The learners that have caught up. */
  readonly learners: readonly MemberId[];
  readonly leaving: ReadonlySet<MemberId>;
  readonly isAnyUnfit: boolean;
  /** The closing voters that keep their votes. */
  readonly kept: readonly MemberId[];
}

/** Finds the members for which a voter slot is open. Such a member is not `ready` until it votes. */
export class Vacancies {
  readonly #heartbeatTicks: number;
  readonly #liveness: VoterLiveness;
  readonly #learners: LearnerTracker;
  /** Learners that could be promoted now. */
  #vacancies: ReadonlySet<PeerId> = new Set();
  /** Members that have not reported their state machine yet. */
  #unknown: ReadonlySet<PeerId> = new Set();
  /** Members that may not vote, so no voter slot is open for them. */
  #barred: ReadonlySet<PeerId> = new Set();
  #isGrowing = false;
  #isComplete = false;
  /**
   * Members that got the vote of a closing voter, for as long as a different one is missing. Their promotion has not
   * made the group whole.
   */
  readonly #standIns = new Set<MemberId>();

  constructor(heartbeatTicks: number, liveness: VoterLiveness, learners: LearnerTracker) {
    this.#heartbeatTicks = heartbeatTicks;
    this.#liveness = liveness;
    this.#learners = learners;
  }

  /** All voters are connected, and there is no room for another. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /**
   * True if this member could be promoted, or if the number of voters is about to grow. Undefined until the member has
   * reported its state machine, because a wrong "no" would let a deploy continue too soon.
   */
  isVacantFor(peer: PeerId): boolean | undefined {
    if (this.#barred.has(peer)) return false;
    if (this.#unknown.has(peer)) return undefined;
    for (const member of this.#standIns) if (peerOf(member) === peer) return true;
    return this.#isGrowing || this.#vacancies.has(peer);
  }

  onAdded({ member, isUrgent }: MembershipChange): void {
    if (isUrgent === true) this.#standIns.add(member);
  }

  /**
   * Finds the learners that could be promoted, because a voter is missing, unfit or about to leave, or because this
   * learner would allow more voters. A slot that needs yet another learner does not count, because one node's startup
   * must not depend on another's.
   */
  update(view: GroupView, { disks, learners, leaving, isAnyUnfit, kept }: Findings): void {
    const { self, voters, maxVoters, floor, roles } = view;
    const missing = this.#liveness.missing(view, leaving);
    const promotable = learners.filter((member) => this.#learners.isReady(member));
    const hasRoomFor = (added: readonly MemberId[]): boolean =>
      voters.length < votersTarget(voters.length + addable(disks, [...new Set(added)]).length, maxVoters, floor);
    // A voter that died just before this learner joined looks alive for a few heartbeats, so each voter must answer
    // once more. Raft counts the current ticks later, hence one heartbeat less.
    const unheardBy = (member: MemberId): MemberId[] => {
      const heardWithin = this.#learners.waitedTicks(member) - this.#heartbeatTicks;
      return view.progress.filter(({ silentTicks }) => silentTicks >= heardWithin).map((voter) => voter.member);
    };
    const isVacant = (member: MemberId): boolean =>
      (isAnyUnfit && mayReplace(disks, self, member)) ||
      [...missing, ...unheardBy(member)].some((voter) => !kept.includes(voter) && mayReplace(disks, voter, member)) ||
      hasRoomFor([...promotable, member]);
    // A member that lost its vote while it was away may not know that yet.
    const candidates = candidatesOf(view).filter((seen) => !voters.includes(memberOf(seen)));
    this.#isGrowing = hasRoomFor(promotable);
    if (this.#standIns.size > 0) {
      // A dead voter that no learner can replace is not worth waiting for.
      const hopeless = candidates.length > 0 ? [] : this.#liveness.dead(view);
      if (missing.every((voter) => hopeless.includes(voter))) this.#standIns.clear();
    }
    const isThere = (voter: MemberId): boolean =>
      voter === self || view.others.some((seen) => memberOf(seen) === voter);
    this.#isComplete = voters.every(isThere) && !hasRoomFor(candidates.map(memberOf));
    if (roles !== undefined || this.#barred.size > 0)
      this.#barred = new Set(view.others.map(({ peer }) => peer).filter((peer) => roles?.refuses("vote", peer)));
    this.#unknown = new Set(
      view.others.map(({ peer }) => peer).filter((peer) => view.isPromotable(peer) === undefined),
    );
    this.#vacancies = new Set(candidates.filter((seen) => isVacant(memberOf(seen))).map(({ peer }) => peer));
  }
}
