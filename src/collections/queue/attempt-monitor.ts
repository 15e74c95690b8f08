import type { Clock, Logger } from "../../env/index.ts";
import { isReportQueue } from "../outbox/report-name.ts";
import type { CollectionsState, EndedAttempt } from "../state/index.ts";
import type { QueueCollection } from "../state/queue/index.ts";

/** A queue is failing after this many failed attempts over this time, without a success. */
const FAILING = { attempts: 5, afterMs: 300_000 } as const;
/** Or sooner if this many jobs are affected, because one bad job cannot explain that. */
const LOSING = { jobs: 3, afterMs: 60_000 } as const;
const REASONS_MAX = 8;
/** The most jobs of lost workers that are named per second. Last attempts have a separate allowance. */
const NAMED_MAX = 100;

/** The failed attempts of a queue since its last success. */
interface Streak {
  readonly firstMs: number;
  lastMs: number;
  /** The last failure, or the end of the backoff after it so far. A retry that is due or running may yet succeed. */
  failingUntilMs: number;
  count: number;
  /** The jobs that first started after that success. Bad jobs among good ones may fail after it, but start earlier. */
  newJobs: number;
  /** The queue has been reported as failing. */
  isFailing: boolean;
  /** The latest attempt that failed with attempts left. */
  retried?: EndedAttempt;
  /** The jobs that have run out of attempts. */
  exhausted?: { readonly firstMs: number; readonly spanMs: number; readonly count: number; readonly lastId: string };
  readonly reasons: Set<string>;
}

/**
 * Follows how the attempts of all workers in a group end, as this member applies them. A worker cannot report its own
 * death, and does not know whether the other workers succeed.
 *
 * It starts at the first `check`, so the log that a member replays at startup is not reported again.
 */
export class AttemptMonitor {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #group: string;
  readonly #streaks = new Map<string, Streak>();
  /** The position of each queue's last success, while attempts that started before it may be running. */
  readonly #succeededAt = new Map<string, number>();
  /** Lost attempts since the last `check`. */
  #lost = { retried: 0, last: 0 };
  readonly #observer = (attempt: EndedAttempt): void => this.#onEnded(attempt);

  constructor(clock: Clock, logger: Logger, group: string) {
    this.#clock = clock;
    this.#logger = logger;
    this.#group = group;
  }

  /**
   * Called once per second while the member is online.
   *
   * @returns the failing queues, each with the reasons of its failures
   */
  check(state: CollectionsState): ReadonlyMap<string, ReadonlySet<string>> {
    // A snapshot has replaced the state, and may have skipped a success.
    if (state.attemptObserver !== this.#observer) this.#streaks.clear();
    state.attemptObserver = this.#observer;
    this.#logUnnamed();
    for (const name of this.#succeededAt.keys())
      if (!state.queues.get(name)?.indexes.running.size) this.#succeededAt.delete(name);
    const nowMs = this.#clock.monotonicMs();
    const failing = new Map<string, ReadonlySet<string>>();
    for (const [name, streak] of this.#streaks) {
      const { lastMs, retried, exhausted, reasons } = streak;
      const queue = state.queues.get(name);
      const job = retried && queue?.entries.get(retried.id);
      // One crash fails all of a worker's jobs, so the backoff after it is no sign that attempts keep failing.
      if (job?.state === "delayed" && retried?.result !== "lost") streak.failingUntilMs = nowMs;
      // A batch that failed at night must still be reported in the morning.
      const isKept = streak.isFailing && exhausted && queue?.entries.get(exhausted.lastId)?.state === "failed";
      const isOver = !isKept && job?.hasEnded !== false && nowMs - lastMs >= FAILING.afterMs;
      if (queue?.isPaused === true || isOver) {
        this.#streaks.delete(name);
        continue;
      }
      streak.isFailing ||= keepsFailing(streak) || (queue !== undefined && hasBatchFailed(streak, queue, nowMs));
      if (streak.isFailing) failing.set(name, reasons);
    }
    return failing;
  }

  #onEnded(attempt: EndedAttempt): void {
    const { queue, result, isLast, reason = "error" } = attempt;
    if (result === "done") {
      this.#succeededAt.set(queue, attempt.endedAt);
      return void this.#streaks.delete(queue);
    }
    if (result === "lost") this.#logLoss(attempt);
    // A `Rejection` is the handler's answer, unlike a result that cannot be stored. `on-end-failed` covers the reports.
    if ((result === "rejected" && reason !== "error") || isReportQueue(queue)) return;
    const nowMs = this.#clock.monotonicMs();
    const streak = this.#streaks.get(queue) ?? newStreak(nowMs);
    this.#streaks.set(queue, streak);
    streak.lastMs = nowMs;
    streak.failingUntilMs = nowMs;
    streak.count++;
    const isNew = attempt.attempt === 1 && attempt.startedAt >= (this.#succeededAt.get(queue) ?? 0);
    if (isNew && result !== "lost") streak.newJobs++;
    if (streak.reasons.size < REASONS_MAX) streak.reasons.add(reason);
    if (!isLast) streak.retried = attempt;
    else if (result !== "lost") {
      const { firstMs = nowMs, count = 0 } = streak.exhausted ?? {};
      streak.exhausted = { firstMs, spanMs: nowMs - firstMs, count: count + 1, lastId: attempt.id };
    }
  }

  /** Not throttled like a worker's warnings, because any of the worker's jobs may be the one that killed it. */
  #logLoss({ queue, id, attempt, isLast }: EndedAttempt): void {
    if (++this.#lost[isLast ? "last" : "retried"] > NAMED_MAX) return;
    const text = "a job has failed because its worker died, froze or was disconnected";
    const fields = { group: this.#group, queue, id, attempt };
    this.#logger.warn(fields, isLast ? `${text}, and has no attempts left` : `${text}, and will be retried`);
  }

  #logUnnamed(): void {
    const notLogged = Math.max(0, this.#lost.retried - NAMED_MAX) + Math.max(0, this.#lost.last - NAMED_MAX);
    this.#lost = { retried: 0, last: 0 };
    if (notLogged > 0) this.#logger.warn({ group: this.#group, notLogged }, "more jobs have lost their worker");
  }
}

function newStreak(nowMs: number): Streak {
  return {
    firstMs: nowMs,
    lastMs: nowMs,
    failingUntilMs: nowMs,
    count: 0,
    newJobs: 0,
    isFailing: false,
    reasons: new Set(),
  };
}

function keepsFailing({ firstMs, failingUntilMs, count, exhausted }: Streak): boolean {
  if (exhausted !== undefined && exhausted.count >= LOSING.jobs && exhausted.spanMs >= LOSING.afterMs) return true;
  return count >= FAILING.attempts && failingUntilMs - firstMs >= FAILING.afterMs;
}

/** Several new jobs have failed, and have been out of attempts or in their backoffs for a while. */
function hasBatchFailed(streak: Streak, { indexes }: QueueCollection, nowMs: number): boolean {
  const { firstMs, failingUntilMs, newJobs, exhausted } = streak;
  const untilMs = (exhausted?.count ?? 0) >= LOSING.jobs ? nowMs : failingUntilMs;
  if (newJobs < LOSING.jobs || untilMs - firstMs < LOSING.afterMs) return false;
  // Bad jobs often fail long before the good ones of their batch succeed.
  return indexes.running.leading(() => true).every(({ attempts }) => attempts > 1);
}
