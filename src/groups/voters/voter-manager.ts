import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Index, MemberId, ProgressStatus } from "../../raft/index.ts";
import type { GroupRoles } from "../access/index.ts";
import { type MemberStatus, NO_STORE, type RemovalAnswer } from "../bonds/index.ts";
import { TICK_MS } from "../driver/index.ts";
import { memberId, peerOf } from "../entries/index.ts";
import { decideMembership, type MembershipChange, votersTarget } from "./membership.ts";
import { WrittenOff } from "./written-off.ts";

/** A reader that lacks at most this many entries counts as caught up. */
const CAUGHT_UP_ENTRIES = 1_000;
/** Members report their progress once a second. Older reports do not count. */
const TOLD_TICKS_MAX = 2_500 / TICK_MS;
/** A voter whose last answer is at most this old counts as heard. */
const HEARD_HEARTBEATS = 2;
/** A voter is missing after this many unanswered heartbeats. */
const MISSED_HEARTBEATS = 4;
/**
 * A voter without a disk is dead once it was not connected for this long. Either its process has ended, or the process comes back as a new member.
 */
const GONE_TICKS = 1_000 / TICK_MS;

export interface VoterManagerTiming {
  readonly heartbeatTicks: number;
  /** A spare is connected for so long before it gets a vote. Each removal of a peer doubles the time for it. */
  readonly promoteAfterTicks: number;
  /** A voter is silent for so long before it counts as dead. */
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
  /** True if the member keeps nothing on disk. */
  isVolatile(member: MemberId): boolean;
  /** The leader itself wants to leave. */
  readonly isLeaving: boolean;
  readonly maxVoters: number;
  /** The option `expect` of this leader. It is probably the number of founders. */
  readonly expect?: number | undefined;
  /** The number of voters that a restored group needs before it serves. */
  readonly votersNeeded?: number | undefined;
  /** True if the peer may vote, and its machine can apply all that the group agreed on. Undefined until both are known. */
  canVote(peer: PeerId): boolean | undefined;
  /** Undefined in a group without `require`. */
  readonly roles?: Pick<GroupRoles, "refuses"> | undefined;
  /** True while discovery finds the peer, which takes a killed process for gone after some 10 s. */
  isDiscovered(peer: PeerId): boolean;
}

/** The last report of a member, the commit index at that moment, and the ticks since then. */
interface Telling {
  readonly status: MemberStatus;
  readonly commit: Index;
  ticks: number;
}

/**
 * Decides who votes: spares get votes, and dead voters are replaced. Time counts in ticks of a leader with a quorum, so that a leader that was cut off or
 * slept takes nobody for dead.
 */
export class VoterManager {
  readonly #timing: VoterManagerTiming;
  readonly #inSightTicks = new Map<MemberId, number>();
  readonly #tellings = new Map<PeerId, Telling>();
  readonly #removals: Map<PeerId, number>;
  readonly #writtenOff = new WrittenOff();
  /** Ticks since each voter without a disk lost its connection. */
  readonly #goneTicks = new Map<MemberId, number>();
  #ticks = 0;
  /** Readers that could get a vote now. */
  #vacancies: ReadonlySet<PeerId> = new Set();
  /** Members that have not told their machines yet. */
  #unknown: ReadonlySet<PeerId> = new Set();
  /** Members that may not vote, so that no vote is vacant for them. */
  #barred: ReadonlySet<PeerId> = new Set();
  #isGrowing = false;
  /** The last odd number of voters in this term. */
  #oddCount: number | undefined;
  /** Members that asked to leave. Their removal does not delay the next vote of their peers. */
  #leaving: ReadonlySet<MemberId> = new Set();

  /** @param removals - how often each peer was removed. It outlives this term of leadership */
  constructor(timing: VoterManagerTiming, removals: Map<PeerId, number>) {
    this.#timing = timing;
    this.#removals = removals;
  }

  /** Counts ticks. @returns the change of the voters that is due */
  tick(count: number, view: GroupView): MembershipChange | undefined {
    this.#ticks += count;
    this.#listen(count, view);
    this.#countGone(count, view);
    this.#leaving = this.#leavingOf(view);
    const readers = this.#readersOf(view);
    this.#count(count, readers);
    const unfit = new Set(view.voters.filter((voter) => view.roles?.refuses("vote", peerOf(voter))));
    this.#findVacancies(view, readers, unfit.size > 0);
    if (view.voters.length % 2 === 1) this.#oddCount = view.voters.length;
    const heardWithin = HEARD_HEARTBEATS * this.#timing.heartbeatTicks;
    const heard = view.progress.filter(({ silentTicks }) => silentTicks <= heardWithin).map(({ member }) => member);
    const dead = new Set(this.#deadOf(view));
    // A spare answers no appends yet, so its connection has to do. A store that its peer has lost may have answered a moment ago.
    const living = [view.self, ...heard, ...readers].filter((member) => !dead.has(member));
    return decideMembership({
      self: view.self,
      voters: view.voters,
      spares: this.#sparesOf(view, readers),
      votersNeeded: view.votersNeeded,
      dead,
      leaving: this.#leaving,
      writtenOff: new Set(
        this.#writtenOff.tick(count).filter((voter) => this.#removalOf(voter, view).answer === "due"),
      ),
      heard: new Set(living),
      maxVoters: view.maxVoters,
      // A leader that finds an even number takes it for a succession that its predecessor began, unless the group was founded with as many.
      succession: view.roles && {
        unfit,
        votersBefore: this.#oddCount ?? (view.voters.length === view.expect ? view.expect : view.voters.length - 1),
        isOwn: this.#oddCount !== undefined,
      },
    });
  }

  /**
   * True if this member could get a vote, or if the number of voters is about to grow. Undefined until the member has told its machine: a wrong "no" would
   * let a deploy go on too soon.
   */
  isVacantFor(peer: PeerId): boolean | undefined {
    if (this.#barred.has(peer)) return false;
    if (this.#unknown.has(peer)) return undefined;
    return this.#isGrowing || this.#vacancies.has(peer);
  }

  /**
   * An operator gave up this voter. It is removed if it counts as lost. Otherwise nothing is noted, since the operator's node may tell its caller that the
   * voter stays. It repeats the request if the caller still waits.
   *
   * @returns undefined if it is no voter
   */
  writeOff(voter: MemberId, view: GroupView): { readonly answer: RemovalAnswer; readonly waitMs: number } | undefined {
    if (!view.voters.includes(voter)) return undefined;
    const removal = this.#removalOf(voter, view);
    if (removal.answer === "due") this.#writtenOff.note(voter);
    else this.#writtenOff.forget(voter);
    return removal;
  }

  /** A spare did not answer. It starts its waiting time again, like a new member. */
  onSilent(member: MemberId): void {
    this.#inSightTicks.set(member, 0);
  }

  onRemoved(member: MemberId): void {
    if (this.#leaving.has(member)) return;
    const peer = peerOf(member);
    this.#removals.set(peer, (this.#removals.get(peer) ?? 0) + 1);
    if (this.#removals.size > LIMITS.bondsMax) this.#removals.delete(this.#removals.keys().next().value as PeerId);
  }

  /**
   * Readers that are caught up, the most useful first. A peer whose former store still has a vote is among them. That store counts as dead and loses its
   * vote first, so that no peer ever has two. In a restored group the first entry is the whole state, so a reader must have that one.
   */
  #readersOf({ others, incarnation, commit, voters, canVote, votersNeeded }: GroupView): MemberId[] {
    return candidatesOf({ others, incarnation, canVote })
      .filter(({ status }) => status.role === "reader")
      .filter(({ status }) => votersNeeded === undefined || status.index > 0)
      .filter(({ peer }) => this.#isCaughtUp(peer, commit))
      .filter((seen) => !voters.includes(memberOf(seen)))
      .sort(byUse)
      .map(memberOf);
  }

  /**
   * Finds the readers that could get a vote: a voter is missing, unfit or about to leave, or this reader would allow more voters. A vote that needs yet
   * another reader does not count, since a start must not depend on that of others.
   */
  #findVacancies(view: GroupView, readers: readonly MemberId[], isAnyUnfit: boolean): void {
    const { voters, maxVoters, roles } = view;
    const isMissing = isAnyUnfit || this.#isAnyMissing(view);
    const spares = readers.filter((member) => this.#isReady(member));
    const hasRoomFor = (more: number): boolean => voters.length < votersTarget(voters.length + more, maxVoters);
    // A voter that died just before this reader came looks alive for some heartbeats, so each voter has to answer once more. Raft counts the ticks of a turn
    // later, hence one heartbeat less.
    const isAnyUnheard = (member: MemberId): boolean => {
      const heardWithin = (this.#inSightTicks.get(member) ?? 0) - this.#timing.heartbeatTicks;
      return view.progress.some(({ silentTicks }) => silentTicks >= heardWithin);
    };
    const isVacant = (member: MemberId): boolean =>
      isMissing || isAnyUnheard(member) || hasRoomFor(new Set([...spares, member]).size);
    // A member that lost its vote while it was away may not know that yet.
    const candidates = candidatesOf(view).filter((seen) => !voters.includes(memberOf(seen)));
    this.#isGrowing = hasRoomFor(spares.length);
    if (roles !== undefined || this.#barred.size > 0)
      this.#barred = new Set(view.others.map(({ peer }) => peer).filter((peer) => roles?.refuses("vote", peer)));
    this.#unknown = new Set(view.others.map(({ peer }) => peer).filter((peer) => view.canVote(peer) === undefined));
    this.#vacancies = new Set(candidates.filter((seen) => isVacant(memberOf(seen))).map(({ peer }) => peer));
  }

  /**
   * True if a voter is missing. Just after an election all count as missing until each had the time to answer. Raft counts the ticks of this turn later,
   * so that time is one heartbeat longer.
   */
  #isAnyMissing({ progress, others, isLeaving }: GroupView): boolean {
    const { heartbeatTicks } = this.#timing;
    const ticksMax = MISSED_HEARTBEATS * heartbeatTicks;
    const isThere = ({ member, silentTicks }: ProgressStatus): boolean =>
      silentTicks <= ticksMax && others.some((seen) => memberOf(seen) === member && !seen.status.isLeaving);
    return isLeaving || this.#ticks <= ticksMax + heartbeatTicks || !progress.every(isThere);
  }

  #countGone(count: number, { progress, others, isVolatile }: GroupView): void {
    const gone = progress
      .map(({ member }) => member)
      .filter((member) => isVolatile(member) && !others.some(({ peer }) => peer === peerOf(member)));
    for (const member of [...this.#goneTicks.keys()]) if (!gone.includes(member)) this.#goneTicks.delete(member);
    for (const member of gone) this.#goneTicks.set(member, (this.#goneTicks.get(member) ?? 0) + count);
  }

  #listen(count: number, { others, commit }: GroupView): void {
    const peers = new Set(others.map(({ peer }) => peer));
    for (const peer of [...this.#tellings.keys()]) if (!peers.has(peer)) this.#tellings.delete(peer);
    for (const { peer, status } of others) {
      const known = this.#tellings.get(peer);
      if (known?.status === status) known.ticks += count;
      else this.#tellings.set(peer, { status, commit, ticks: 0 });
    }
  }

  /** Compares a report with the commit index of its moment, since under load more is committed between two reports than a spare may lack. */
  #isCaughtUp(peer: PeerId, commit: Index): boolean {
    const telling = this.#tellings.get(peer);
    if (telling === undefined) return false;
    const isRecent = telling.ticks <= TOLD_TICKS_MAX;
    return telling.status.index + CAUGHT_UP_ENTRIES >= (isRecent ? telling.commit : commit);
  }

  /**
   * A voter whose connection just broke must keep its vote. So one that is silent counts as lost only if it would also be replaced by a spare, or if
   * discovery does not find its node any more.
   */
  #removalOf(voter: MemberId, view: GroupView): { readonly answer: RemovalAnswer; readonly waitMs: number } {
    const { heartbeatTicks, removeDeadAfterTicks } = this.#timing;
    if (this.#deadOf(view).includes(voter)) return { answer: "due", waitMs: 0 };
    // To a new leader all voters look alive, until each had the time to answer.
    const isNew = this.#ticks <= (HEARD_HEARTBEATS + 1) * heartbeatTicks;
    if (!isNew && this.#isHeard(voter, view)) {
      const others = view.voters.filter((other) => other !== voter);
      const isMajority = others.filter((other) => this.#isHeard(other, view)).length * 2 > others.length;
      return { answer: isMajority ? "answers" : "needed", waitMs: 0 };
    }
    const silentTicks = view.progress.find(({ member }) => member === voter)?.silentTicks ?? 0;
    const isMissing = silentTicks > MISSED_HEARTBEATS * heartbeatTicks && !view.isDiscovered(peerOf(voter));
    const waitMs = (removeDeadAfterTicks - silentTicks) * TICK_MS;
    return isMissing ? { answer: "due", waitMs: 0 } : { answer: "heard-lately", waitMs };
  }

  /** True if the voter is connected, and answered just now. */
  #isHeard(voter: MemberId, { self, progress, others }: GroupView): boolean {
    if (voter === self) return true;
    const silentTicks = progress.find(({ member }) => member === voter)?.silentTicks ?? 0;
    const isConnected = others.some((seen) => memberOf(seen) === voter);
    return isConnected && silentTicks <= HEARD_HEARTBEATS * this.#timing.heartbeatTicks;
  }

  #leavingOf({ self, isLeaving, others }: GroupView): Set<MemberId> {
    const leaving = others.filter(({ status }) => status.isLeaving).map(memberOf);
    return new Set(isLeaving ? [self, ...leaving] : leaving);
  }

  #count(count: number, readers: readonly MemberId[]): void {
    for (const member of [...this.#inSightTicks.keys()])
      if (!readers.includes(member)) this.#inSightTicks.delete(member);
    for (const member of readers) this.#inSightTicks.set(member, (this.#inSightTicks.get(member) ?? 0) + count);
  }

  /** Nothing is served until a restored group has its voters, so they skip the waiting time. It gets none next to a serving rival, or both would serve. */
  #sparesOf({ votersNeeded, others, incarnation }: GroupView, readers: readonly MemberId[]): readonly MemberId[] {
    if (votersNeeded === undefined) return readers.filter((member) => this.#isReady(member));
    return others.some(({ status }) => status.isServing && status.incarnation !== incarnation) ? [] : readers;
  }

  #isReady(member: MemberId): boolean {
    const penalty = 2 ** Math.min(this.#removals.get(peerOf(member)) ?? 0, 10);
    return (this.#inSightTicks.get(member) ?? 0) >= this.#timing.promoteAfterTicks * penalty;
  }

  #deadOf({ progress, others, roles }: GroupView): MemberId[] {
    return progress
      .filter(({ member, silentTicks }) => {
        const now = others.find(({ peer }) => peer === peerOf(member));
        // A peer whose store is not open yet says nothing about it.
        const isTold = now !== undefined && now.status.storeId !== NO_STORE;
        const hasAnotherStore = isTold && memberOf(now) !== member;
        const isGone = (this.#goneTicks.get(member) ?? 0) >= GONE_TICKS;
        // A voter that is no member any more has lost its connection, and gets none.
        if (roles?.refuses("member", peerOf(member)) === true) return true;
        return hasAnotherStore || isGone || silentTicks >= this.#timing.removeDeadAfterTicks;
      })
      .map(({ member }) => member);
  }
}

/** Members that may get a vote. */
function candidatesOf({ others, incarnation, canVote }: Pick<GroupView, "others" | "incarnation" | "canVote">) {
  return others.filter(({ peer, status }) => {
    return status.incarnation === incarnation && status.isEligible && !status.isLeaving && canVote(peer) === true;
  });
}

/** Members that could lead come first. */
function byUse(a: GroupView["others"][number], b: GroupView["others"][number]): number {
  return Number(a.status.neverLeads) - Number(b.status.neverLeads) || (memberOf(a) < memberOf(b) ? -1 : 1);
}

function memberOf({ peer, status }: { readonly peer: PeerId; readonly status: MemberStatus }): MemberId {
  return memberId(peer, status.storeId);
}
