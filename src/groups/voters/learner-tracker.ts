import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Index, MemberId } from "../../raft/index.ts";
import { TICK_MS } from "../driver/ticks.ts";
import { peerOf } from "../log/member-id.ts";
import type { MemberStatus } from "../peers/member-status-codec.ts";
import { candidatesOf, type GroupView, memberOf } from "./group-view.ts";
import { isLaterPod, shortfallOf } from "./ordinal-rule.ts";
import { byClaim, placementOf } from "./vote-swap-rule.ts";

/** A learner that lacks at most this many entries counts as caught up. */
export const CAUGHT_UP_ENTRIES = 1_000;
/** Members report their progress once per second. Older reports do not count. */
const REPORTED_TICKS_MAX = 2_500 / TICK_MS;

/**
 * Each outage that costs a peer its vote doubles the time that it must wait for the next one. With at most this many
 * doublings, a peer regains its vote within ten seconds, but a process that keeps crashing sooner than that never does.
 */
const OUTAGE_DOUBLINGS_MAX = 2;

/** The last report of a member, the commit index at that moment, and the ticks since then. */
interface MemberReport {
  readonly status: MemberStatus;
  readonly commit: Index;
  ticks: number;
}

/**
 * Tracks which learners have caught up in this term, and which of them can be promoted. A learner must first stay
 * connected and caught up for a *waiting time*, so that a process that is about to crash or exit does not get a vote.
 */
export class LearnerTracker {
  readonly #promoteAfterTicks: number;
  /** How long each learner has been connected and caught up without a break. */
  readonly #reachableTicks = new Map<MemberId, number>();
  readonly #reports = new Map<PeerId, MemberReport>();
  readonly #removals: Map<PeerId, number>;
  /**
   * Learners that had already caught up when a voter left gracefully. They skip the waiting time, because the two
   * voters that remain of three cannot survive a failure.
   */
  #successors = new Set<MemberId>();
  /**
   * Learners that did not answer a `LivenessCheck`. They never skip the waiting time, because each new attempt would
   * delay the learners that do answer.
   */
  readonly #silent = new Set<MemberId>();

  /**
   * @param removals - how many times each peer's waiting time is doubled. The map is kept across this node's terms as
   * leader
   */
  constructor(promoteAfterTicks: number, removals: Map<PeerId, number>) {
    this.#promoteAfterTicks = promoteAfterTicks;
    this.#removals = removals;
  }

  /** The learners that have caught up, in the order in which they did. */
  get caughtUp(): readonly MemberId[] {
    return [...this.#reachableTicks.keys()];
  }

  /**
   * Counts ticks.
   *
   * @returns the learners that have caught up, most useful first
   */
  tick(count: number, view: GroupView): readonly MemberId[] {
    this.#trackReports(count, view);
    const learners = this.#caughtUpLearners(view);
    this.#countReachableTicks(count, learners);
    return learners;
  }

  waitedTicks(member: MemberId): number {
    return this.#reachableTicks.get(member) ?? 0;
  }

  isReady(member: MemberId): boolean {
    const penalty = 2 ** Math.min(this.#removals.get(peerOf(member)) ?? 0, 10);
    if (penalty === 1 && this.#successors.has(member)) return true;
    return this.waitedTicks(member) >= this.#promoteAfterTicks * penalty;
  }

  /**
   * The learners that can be promoted now. A restored group serves nothing until it has enough voters (`votersNeeded`),
   * so its learners skip the waiting time. But while another incarnation is serving, it promotes no learner, because
   * both would then serve.
   */
  promotable({ votersNeeded, others, incarnation }: GroupView, learners: readonly MemberId[]): readonly MemberId[] {
    if (votersNeeded === undefined) return learners.filter((member) => this.isReady(member));
    return others.some(({ status }) => status.isServing && status.incarnation !== incarnation) ? [] : learners;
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
    // If a swap of votes had to be undone, the member does not work as a voter. Its waiting time then grows without the
    // limit for outages.
    this.#removals.set(peer, isSwapUndone ? doublings : Math.min(doublings, OUTAGE_DOUBLINGS_MAX));
    if (this.#removals.size > LIMITS.memberConnectionsMax)
      this.#removals.delete(this.#removals.keys().next().value as PeerId);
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
   * The learners that have caught up, most useful first and unresponsive ones last.
   *
   * A peer that came back with a new store is included even if its previous store is still a voter. That store counts
   * as dead and is removed before the promotion, so no peer ever has two votes.
   */
  #caughtUpLearners(view: GroupView): MemberId[] {
    const { commit, voters, votersNeeded, history } = view;
    const staying = voters.filter((voter) => !history.isClosing(voter));
    const isShort = shortfallOf(view, staying) > 0;
    // While the first pods of a StatefulSet lack votes, its later pods come last, because a scale-down removes them
    // first.
    const isLast = (member: MemberId): boolean => isShort && isLaterPod(view, member);
    // A restored group has its whole state in the first entry, so a learner without that entry has not caught up,
    // however short the log is.
    return candidatesOf(view)
      .filter(({ status }) => status.role === "non-voter")
      .filter(({ status }) => votersNeeded === undefined || status.index > 0)
      .filter(({ peer }) => this.#isCaughtUp(peer, commit))
      .filter((seen) => !voters.includes(memberOf(seen)))
      .sort((a, b) => byUse(a, b, view, staying))
      .map(memberOf)
      .sort(
        (a, b) => Number(this.#silent.has(a)) - Number(this.#silent.has(b)) || Number(isLast(a)) - Number(isLast(b)),
      );
  }

  /**
   * Compares the learner's index with the commit index at the time of its report. Under load, the group commits more
   * than `CAUGHT_UP_ENTRIES` between two reports, so no learner would ever come close enough to the current commit
   * index.
   */
  #isCaughtUp(peer: PeerId, commit: Index): boolean {
    const report = this.#reports.get(peer);
    if (report === undefined) return false;
    const isRecent = report.ticks <= REPORTED_TICKS_MAX;
    return report.status.index + CAUGHT_UP_ENTRIES >= (isRecent ? report.commit : commit);
  }

  #countReachableTicks(count: number, learners: readonly MemberId[]): void {
    for (const member of [...this.#reachableTicks.keys()])
      if (!learners.includes(member)) this.#reachableTicks.delete(member);
    for (const set of [this.#successors, this.#silent])
      for (const member of set) if (!learners.includes(member)) set.delete(member);
    for (const member of learners) this.#reachableTicks.set(member, this.waitedTicks(member) + count);
  }
}

/** Members that could lead come first, and then those with the best claim next to these voters. */
function byUse(
  a: GroupView["others"][number],
  b: GroupView["others"][number],
  view: GroupView,
  voters: readonly MemberId[],
): number {
  const claimOf = (seen: typeof a) => ({
    neverForms: seen.status.neverForms === true,
    rank: view.rankOf(seen.peer),
    ...placementOf(view, memberOf(seen), voters),
  });
  const order = Number(a.status.neverLeads) - Number(b.status.neverLeads) || byClaim(claimOf(a), claimOf(b));
  return order || (memberOf(a) < memberOf(b) ? -1 : 1);
}
