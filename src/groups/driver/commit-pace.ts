import type { Clock } from "../../env/index.ts";
import type { Index, MemberId, ProgressStatus, Raft } from "../../raft/index.ts";

/** A commit is overdue once it takes this many times as long as usual, within these bounds. */
const OVERDUE = { factor: 2, msMin: 5, msMax: 20 } as const;
/**
 * A follower that postpones its syncs has acknowledged an entry this long after its commit. One that has not is
 * catching up.
 */
const POSTPONED_MS_MAX = 150;
/** The weight of the latest commit in the moving average. */
const LATEST_WEIGHT = 1 / 8;

type PacedRaft = Pick<Raft, "voters" | "commit" | "durable" | "progress">;

interface TimedIndex {
  readonly index: Index;
  readonly sinceMs: number;
}

/** Tracks how long a leader's commits usually take, and which members keep up with them. */
export class CommitPace {
  readonly #clock: Clock;
  readonly #raft: PacedRaft;
  /** For each follower, the last entry that it got before its commit, and therefore stores immediately. */
  readonly #urgentUpTo = new Map<MemberId, Index>();
  /**
   * The followers that a commit overtook although they got its entries in time, and that have not kept up with one
   * since.
   */
  readonly #slow = new Map<MemberId, TimedIndex>();
  #isOwnDiskSlow = false;
  /** The entry whose commit is being timed. */
  #timed: TimedIndex | undefined;
  #usualMs = 0;
  /** Two samples of the commit index, `POSTPONED_MS_MAX` apart. */
  #sampled: TimedIndex = { index: 0, sinceMs: Number.NEGATIVE_INFINITY };
  #earlierCommit: Index = 0;

  constructor(clock: Clock, raft: PacedRaft) {
    this.#clock = clock;
    this.#raft = raft;
  }

  get isOwnDiskSlow(): boolean {
    return this.#isOwnDiskSlow;
  }

  /** An entry that is not committed after this time suggests that a member has become slow. */
  get overdueMs(): number {
    return Math.min(OVERDUE.msMax, Math.max(OVERDUE.msMin, OVERDUE.factor * this.#usualMs));
  }

  /** True if the follower is not slow, and has stored all committed entries except those that it may postpone. */
  keepsUp({ member, match }: ProgressStatus): boolean {
    const { commit } = this.#raft;
    const urgent = Math.min(commit, this.#urgentUpTo.get(member) ?? commit);
    return match >= Math.max(urgent, this.#takeEarlierCommit()) && !this.#slow.has(member);
  }

  /** Called when entries up to this index are sent to a follower. */
  onSent(member: MemberId, index: Index): void {
    if (index <= this.#raft.commit) return;
    this.#urgentUpTo.set(member, index);
    this.#timed ??= { index, sinceMs: this.#clock.monotonicMs() };
  }

  /** Of two equally fast followers, one always replies second. It does not count as slow if it is close behind. */
  onStored(member: MemberId, index: Index): void {
    const overtaken = this.#slow.get(member);
    if (overtaken === undefined || index < overtaken.index) return;
    if (this.#clock.monotonicMs() - overtaken.sinceMs <= this.#usualMs / 2) this.#slow.delete(member);
  }

  onCommitted(nowMs: number): void {
    const { commit, durable, voters } = this.#raft;
    if (this.#timed !== undefined && this.#timed.index <= commit) {
      this.#usualMs += LATEST_WEIGHT * (Math.min(nowMs - this.#timed.sinceMs, OVERDUE.msMax) - this.#usualMs);
      this.#timed = undefined;
    }
    this.#isOwnDiskSlow = durable < commit;
    for (const member of this.#urgentUpTo.keys()) {
      if (voters.includes(member)) continue;
      this.#urgentUpTo.delete(member);
      this.#slow.delete(member);
    }
    for (const { member, match } of this.#raft.progress()) {
      if (match >= commit) this.#slow.delete(member);
      else if ((this.#urgentUpTo.get(member) ?? 0) >= commit) this.#slow.set(member, { index: commit, sinceMs: nowMs });
    }
  }

  /** The commit index of a moment ago, or the current one if there is no sample from that time. */
  #takeEarlierCommit(): Index {
    const nowMs = this.#clock.monotonicMs();
    const ageMs = nowMs - this.#sampled.sinceMs;
    if (ageMs >= POSTPONED_MS_MAX) {
      const { commit } = this.#raft;
      this.#earlierCommit = ageMs < 2 * POSTPONED_MS_MAX ? this.#sampled.index : commit;
      this.#sampled = { index: commit, sinceMs: nowMs };
    }
    return this.#earlierCommit;
  }
}
