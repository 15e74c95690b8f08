import type { GroupProblems } from "../../env/index.ts";
import type { PendingTimer } from "../machine/timers.ts";

/** Shorter delays are normal during a deploy or an election. */
export const DELAYED_AFTER_MS = 10_000;

/** The oldest due timer that the leader is going to send. */
export interface Overdue {
  readonly timer: PendingTimer;
  readonly lateMs: number;
  /** Why it waits, and what to do. */
  readonly cause: string;
}

/** Reports a leader whose timers are rejected (`timers-delayed`), or fire late (`timers-late`). */
export class TimerDelays {
  readonly #group: string;
  readonly #problems: GroupProblems;
  #rejectedSinceMs: number | undefined;
  /** Defined while this member leads, and has had a due timer at every check. */
  #behind: { checkedMs: number; totalMs: number; longestMs: number } | undefined;
  #isLate = false;

  constructor(group: string, problems: GroupProblems) {
    this.#group = group;
    this.#problems = problems;
  }

  /** The group could not take the commands of a round that started at `startMs`. */
  onRejected(cause: unknown, startMs: number, nowMs: number): void {
    this.#rejectedSinceMs ??= startMs;
    if (nowMs - this.#rejectedSinceMs < DELAYED_AFTER_MS) return;
    const text = `group \`${this.#group}\` cannot fire its timers: ${(cause as Error).message}`;
    this.#problems.begin("timers-delayed", "", text, { isLoggedOnce: true });
  }

  onAccepted(): void {
    if (this.#rejectedSinceMs !== undefined) this.#problems.end("timers-delayed", "");
    this.#rejectedSinceMs = undefined;
  }

  /**
   * Timers that came due during an outage are late too, but count only if this leader does not catch up quickly.
   *
   * @param overdue - undefined if no timer is due, or this member does not lead
   */
  check(overdue: Overdue | undefined, nowMs: number): void {
    if (overdue === undefined) this.onAccepted();
    this.#behind = overdue && (this.#behind ?? { checkedMs: nowMs, totalMs: 0, longestMs: 0 });
    const lateMs = Math.min(overdue?.lateMs ?? 0, this.#countTimeBehind(nowMs));
    // It ends only at half the limit, so that it does not flap.
    const isLate = this.#rejectedSinceMs === undefined && lateMs > DELAYED_AFTER_MS / (this.#isLate ? 2 : 1);
    if (overdue !== undefined && isLate) {
      const subject = `timer ${JSON.stringify(overdue.timer.id)} of group \`${this.#group}\``;
      const text = `${subject} is ${Math.floor(overdue.lateMs / 1_000)} s late, because ${overdue.cause}`;
      this.#problems.begin("timers-late", "", text, { isLoggedOnce: true });
    } else if (this.#isLate) this.#problems.end("timers-late", "");
    this.#isLate = isLate;
  }

  /**
   * How long this leader has tried to catch up. Rejected rounds are an outage, and do not count. Nor does the longest
   * of the others, because a round during which the process was paused looks just like a slow one.
   */
  #countTimeBehind(nowMs: number): number {
    const behind = this.#behind;
    if (behind === undefined) return 0;
    const roundMs = this.#rejectedSinceMs === undefined ? nowMs - behind.checkedMs : 0;
    behind.checkedMs = nowMs;
    behind.totalMs += roundMs;
    behind.longestMs = Math.max(behind.longestMs, roundMs);
    return behind.totalMs - behind.longestMs;
  }
}
