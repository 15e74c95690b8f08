import { LIMITS } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { CollectionsState } from "../state/index.ts";
import { JOB_STATES, type JobState, lagOf, type QueueCollection } from "../state/queue/index.ts";
import { QUEUE_PROBLEMS, type QueueProblem, type QueueProblems } from "./queue-problems.ts";

/** Statistics about a job queue, as plain JSON. */
export interface QueueNumbers {
  readonly name: string;
  readonly counts: Readonly<Record<JobState, number>>;
  readonly workers: number;
  readonly isPaused: boolean;
  /** How long ago the oldest waiting job first became due. Undefined if no job is waiting. */
  readonly oldestWaitingMs: number | undefined;
  /** The items of followed lists that are not yet jobs. Missing if the queue follows no list. */
  readonly lag?: number;
}

/** @param wallMs - the current time */
export function queueNumbers(group: CollectionsState, name: string, wallMs: number): QueueNumbers {
  const queue = group.queues.get(name);
  const lag = queue && lagOf(group, queue);
  const counts = Object.fromEntries(JOB_STATES.map((state) => [state, queue?.indexes[state].size ?? 0]));
  const oldest = queue?.indexes.waiting.first;
  return {
    name,
    counts: counts as Record<JobState, number>,
    workers: queue?.indexes.workers.size ?? 0,
    isPaused: queue?.isPaused ?? false,
    // A job with `at` in the past has only waited since it was added.
    oldestWaitingMs: oldest && Math.max(0, Math.floor(wallMs) - Math.max(oldest.addedAtMs, oldest.dueAtMs)),
    ...(lag !== undefined && { lag }),
  };
}

/** For how long a queue has been stalled. Undefined if it is not. */
export type StalledMsOf = (queue: string) => number | undefined;

/** A running attempt. `id` is that of its job. */
export type RunningAttempt = Readonly<{ id: string; worker: PeerId; ageMs: number }>;

/** @param peer - counts only the attempts of this node's workers */
export function oldestAttemptOf(
  queue: QueueCollection | undefined,
  wallMs: number,
  peer?: PeerId,
): RunningAttempt | undefined {
  let oldest: RunningAttempt | undefined;
  for (const { id, attempt } of queue?.indexes.running.leading(() => true) ?? []) {
    if (attempt === undefined || (peer !== undefined && attempt.peer !== peer)) continue;
    const ageMs = Math.max(0, Math.floor(wallMs) - attempt.startedAtMs);
    if (oldest === undefined || ageMs > oldest.ageMs) oldest = { id, worker: attempt.peer, ageMs };
  }
  return oldest;
}

/** True if jobs or the items of a followed list are waiting, but there is no worker to take them. */
export function lacksWorker(state: CollectionsState, queue: QueueCollection): boolean {
  const { indexes, isPaused } = queue;
  return indexes.workers.size === 0 && !isPaused && (indexes.waiting.size > 0 || (lagOf(state, queue) ?? 0) > 0);
}

/** The metrics of one queue label. */
export interface QueueStats extends QueueNumbers {
  /** How this node's attempts have ended. */
  readonly attempts: Readonly<{ done: number; failed: number }>;
  /** For how long it has been stalled, or 0. */
  readonly stalledMs: number;
  /** The age of its oldest running attempt, or 0. */
  readonly oldestRunningMs: number;
  /** 1 for each advisory problem that this node reports for it. */
  readonly problems: Readonly<Record<QueueProblem, number>>;
}

/** The label for all queues beyond `LIMITS.queuesInMetricsMax`. */
const OTHER_QUEUES = "(others)";

type Attempts = Record<keyof QueueStats["attempts"], number>;

/**
 * Counts this node's attempts, and reads a group's queues for metrics.
 *
 * Up to `LIMITS.queuesInMetricsMax` queues have their own label, and the rest share one. For example, with a queue per
 * tenant, the later tenants add up under `(others)`. A queue keeps its label until the group drops it for being empty.
 */
export class QueueMeter {
  readonly #labeled = new Map<string, Attempts>();
  /** Undefined until a queue has had to share this label. */
  #others: Attempts | undefined;

  countAttempt(queue: string, result: keyof Attempts): void {
    this.#assignLabel(queue)[result]++;
  }

  read(
    state: CollectionsState,
    problems: Pick<QueueProblems, "has">,
    stalledMsOf: StalledMsOf,
    wallMs: number,
  ): readonly QueueStats[] {
    const { queues } = state;
    for (const name of this.#labeled.keys()) if (!queues.has(name)) this.#labeled.delete(name);
    for (const name of queues.keys()) this.#assignLabel(name);
    const statsOf = (name: string, attempts: Attempts): QueueStats => ({
      ...queueNumbers(state, name, wallMs),
      attempts,
      stalledMs: stalledMsOf(name) ?? 0,
      oldestRunningMs: oldestAttemptOf(queues.get(name), wallMs)?.ageMs ?? 0,
      problems: byProblem((code) => Number(problems.has(code, name))),
    });
    const labeled = Array.from(this.#labeled, ([name, attempts]) => statsOf(name, attempts));
    if (this.#others === undefined) return labeled;
    let others = { ...statsOf("", this.#others), name: OTHER_QUEUES };
    for (const name of queues.keys()) if (!this.#labeled.has(name)) others = sumOf(others, statsOf(name, this.#others));
    return [...labeled, others];
  }

  /** Returns the counters of the queue's label. */
  #assignLabel(queue: string): Attempts {
    if (!this.#labeled.has(queue) && queue !== OTHER_QUEUES && this.#labeled.size < LIMITS.queuesInMetricsMax)
      this.#labeled.set(queue, { done: 0, failed: 0 });
    const own = this.#labeled.get(queue);
    if (own !== undefined) return own;
    this.#others ??= { done: 0, failed: 0 };
    return this.#others;
  }
}

/** Adds up two queues that share a label, and with it their count of attempts. */
function sumOf(a: QueueStats, b: QueueStats): QueueStats {
  const counts = Object.fromEntries(JOB_STATES.map((state) => [state, a.counts[state] + b.counts[state]]));
  return {
    name: a.name,
    counts: counts as Record<JobState, number>,
    workers: a.workers + b.workers,
    isPaused: a.isPaused || b.isPaused,
    oldestWaitingMs: Math.max(a.oldestWaitingMs ?? 0, b.oldestWaitingMs ?? 0),
    lag: (a.lag ?? 0) + (b.lag ?? 0),
    attempts: a.attempts,
    stalledMs: Math.max(a.stalledMs, b.stalledMs),
    oldestRunningMs: Math.max(a.oldestRunningMs, b.oldestRunningMs),
    problems: byProblem((code) => Math.max(a.problems[code], b.problems[code])),
  };
}

function byProblem(numberOf: (code: QueueProblem) => number): QueueStats["problems"] {
  return Object.fromEntries(QUEUE_PROBLEMS.map((code) => [code, numberOf(code)])) as QueueStats["problems"];
}
