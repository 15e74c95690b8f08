import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Index, MemberId } from "../../raft/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { peerOf } from "../log/member-id.ts";
import type { MemberStatus } from "../peers/member-status-codec.ts";
import { candidatesOf, type GroupView, memberOf } from "./group-view.ts";
import { isLaterPod, shortfallOf } from "./ordinal-rule.ts";
import { byClaim } from "./vote-swap-rule.ts";

/** A learner that lacks at most this many entries counts as caught up. */
export const CAUGHT_UP_ENTRIES = 1_000;
/** Members report their progress once per second. Older reports do not count. */
const REPORTED_TICKS_MAX = 2_500 / TICK_MS;

/** Outages double a peer's waiting time at most this often, so that it regains its vote within ten seconds. A process that crashes sooner gets none. */
const OUTAGE_DOUBLINGS_MAX = 2;

/** The last report of a member, the commit index at that moment, and the ticks since then. */
interface MemberReport {
  readonly status: MemberStatus;
  readonly commit: Index;
  ticks: number;
}

/** Tracks which learners have caught up in this term, and which of them have waited long enough for a promotion. */
export class LearnerTracker {
  readonly #promoteAfterTicks: number;
  readonly #reachableTicks = new Map<MemberId, number>();
  readonly #reports = new Map<PeerId, MemberReport>();
  readonly #removals: Map<PeerId, number>;
  /** Learners that had caught up when a voter left. They skip the waiting time, because a group of three survives no failure until one is promoted. */
  #successors = new Set<MemberId>();
  /** Learners that missed a roll call. They never skip the waiting time, or they would delay those that answer. */
  readonly #silent = new Set<MemberId>();

  /** @param removals - how often the waiting time of each peer is doubled. It outlives this term of leadership */
  constructor(promoteAfterTicks: number, removals: Map<PeerId, number>) {
    this.#promoteAfterTicks = promoteAfterTicks;
    this.#removals = removals;
  }

  /** The learners that have caught up, in the order in which they did. */
  get caughtUp(): readonly MemberId[] {
    return [...this.#reachableTicks.keys()];
  }

  /** Counts ticks. @returns the learners that have caught up, most useful first */
  tick(count: number, view: GroupView): readonly MemberId[] {
    this.#trackReports(count, view);
    const readers = this.#caughtUpLearners(view);
    this.#countReachableTicks(count, readers);
    return readers;
  }

  waitedTicks(member: MemberId): number {
    return this.#reachableTicks.get(member) ?? 0;
  }

  isReady(member: MemberId): boolean {
    const penalty = 2 ** Math.min(this.#removals.get(peerOf(member)) ?? 0, 10);
    if (penalty === 1 && this.#successors.has(member)) return true;
    return this.waitedTicks(member) >= this.#promoteAfterTicks * penalty;
  }

  /** Nothing is served until a restored group has its voters, so they skip the waiting time. It gets none next to a serving rival, or both would serve. */
  promotable({ votersNeeded, others, incarnation }: GroupView, readers: readonly MemberId[]): readonly MemberId[] {
    if (votersNeeded === undefined) return readers.filter((member) => this.isReady(member));
    return others.some(({ status }) => status.isServing && status.incarnation !== incarnation) ? [] : readers;
  }

  /** True if the learner may get the vote of a closing voter. */
  maySucceed(member: MemberId): boolean {
    return !this.#silent.has(member) || this.isReady(member);
  }

  /** A learner did not answer, so its waiting time restarts, as for a new member. */
  onSilent(member: MemberId): void {
    if (!this.#reachableTicks.has(member)) return;
    this.#reachableTicks.set(member, 0);
    this.#successors.delete(member);
    this.#silent.add(member);
  }

  /** A voter left gracefully, so its peer's earlier outages no longer count. */
  onVoterLeft(peer: PeerId): void {
    this.#removals.delete(peer);
    this.#successors = new Set([...this.#reachableTicks.keys()].filter((one) => !this.#silent.has(one)));
  }

  doubleWaitingTime(peer: PeerId, isSwapUndone: boolean): void {
    const doublings = (this.#removals.get(peer) ?? 0) + 1;
    // A swap that was undone shows that the member does not work as a voter, so those attempts keep getting rarer.
    this.#removals.set(peer, isSwapUndone ? doublings : Math.min(doublings, OUTAGE_DOUBLINGS_MAX));
    if (this.#removals.size > LIMITS.bondsMax) this.#removals.delete(this.#removals.keys().next().value as PeerId);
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

  /**
   * Learners that have caught up, most useful first and silent ones last. This includes a peer whose previous store is still a voter: that store counts
   * as dead and is removed first, so that no peer ever has two votes. In a restored group the first entry is the whole state, so a learner must have it.
   */
  #caughtUpLearners(view: GroupView): MemberId[] {
    const { commit, voters, votersNeeded, history } = view;
    const isShort =
      shortfallOf(
        view,
        voters.filter((voter) => !history.isClosing(voter)),
      ) > 0;
    // The vote of a first pod goes to a later pod only if no other member can take it.
    const isLast = (member: MemberId): boolean => isShort && isLaterPod(view, member);
    return candidatesOf(view)
      .filter(({ status }) => status.role === "reader")
      .filter(({ status }) => votersNeeded === undefined || status.index > 0)
      .filter(({ peer }) => this.#isCaughtUp(peer, commit))
      .filter((seen) => !voters.includes(memberOf(seen)))
      .sort((a, b) => byUse(a, b, view))
      .map(memberOf)
      .sort(
        (a, b) => Number(this.#silent.has(a)) - Number(this.#silent.has(b)) || Number(isLast(a)) - Number(isLast(b)),
      );
  }

  /** Compares a report with the commit index at the time of the report, because under load more is committed between two reports than a learner may lack. */
  #isCaughtUp(peer: PeerId, commit: Index): boolean {
    const report = this.#reports.get(peer);
    if (report === undefined) return false;
    const isRecent = report.ticks <= REPORTED_TICKS_MAX;
    return report.status.index + CAUGHT_UP_ENTRIES >= (isRecent ? report.commit : commit);
  }

  #countReachableTicks(count: number, readers: readonly MemberId[]): void {
    for (const member of [...this.#reachableTicks.keys()])
      if (!readers.includes(member)) this.#reachableTicks.delete(member);
    for (const set of [this.#successors, this.#silent])
      for (const member of set) if (!readers.includes(member)) set.delete(member);
    for (const member of readers) this.#reachableTicks.set(member, this.waitedTicks(member) + count);
  }
}

/** Members that could lead come first, and then those with the best claim. */
function byUse(a: GroupView["others"][number], b: GroupView["others"][number], view: GroupView): number {
  const claimOf = (seen: typeof a) => ({
    neverForms: seen.status.neverForms === true,
    ordinal: view.ordinalOf(memberOf(seen)),
    rank: view.rankOf(seen.peer),
  });
  const order = Number(a.status.neverLeads) - Number(b.status.neverLeads) || byClaim(claimOf(a), claimOf(b));
  return order || (memberOf(a) < memberOf(b) ? -1 : 1);
}
