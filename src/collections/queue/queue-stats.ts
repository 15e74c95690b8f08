import { LIMITS } from "../../env/index.ts";
import { JOB_STATES, type JobState, type QueueCollection } from "../state/queue/index.ts";
import { QUEUE_PROBLEMS, type QueueProblem, type QueueProblems } from "./queue-problems.ts";

/** Statistics about a job queue, as plain JSON. */
export interface QueueNumbers {
  readonly name: string;
  readonly counts: Readonly<Record<JobState, number>>;
  readonly workers: number;
  readonly isPaused: boolean;
  /** How long ago the oldest waiting job first became due. Undefined if no job is waiting. */
  readonly oldestWaitingMs: number | undefined;
}

/** @param queue - undefined if it is empty @param wallMs - the current time */
export function queueNumbers(name: string, queue: QueueCollection | undefined, wallMs: number): QueueNumbers {
  const counts = Object.fromEntries(JOB_STATES.map((state) => [state, queue?.indexes[state].size ?? 0]));
  const oldest = queue?.indexes.waiting.first;
  return {
    name,
    counts: counts as Record<JobState, number>,
    workers: queue?.indexes.workers.size ?? 0,
    isPaused: queue?.isPaused ?? false,
    // A job with `at` in the past has only waited since it was added.
    oldestWaitingMs: oldest && Math.max(0, Math.floor(wallMs) - Math.max(oldest.addedAtMs, oldest.dueAtMs)),
  };
}

/** True if jobs could start, but there is no worker to take them. */
export function lacksWorker({ indexes, isPaused }: QueueCollection): boolean {
  return indexes.workers.size === 0 && indexes.waiting.size > 0 && !isPaused;
}

/** The metrics of one queue label. */
export interface QueueStats extends QueueNumbers {
  /** How this node's attempts have ended. */
  readonly attempts: Readonly<{ done: number; failed: number }>;
  /** 1 for each advisory problem that this node reports for it. */
  readonly problems: Readonly<Record<QueueProblem, number>>;
}

/** The label for all queues beyond `LIMITS.queuesInMetricsMax`. */
const OTHER_QUEUES = "(others)";

/**
 * Reads a group's queues for metrics. A scraper keeps every series that it has seen, so the number of labels must stay
 * bounded even if the application keeps creating queues.
 *
 * The first `LIMITS.queuesInMetricsMax` queues keep their labels while the group is open, even when they are empty, and
 * later ones share a label. For example, with a queue per tenant, the later tenants add up under `(others)`.
 */
export class QueueMeter {
  readonly #labeled = new Set<string>();
  readonly #problems: Pick<QueueProblems, "has">;
  #hasOthers = false;

  constructor(problems: Pick<QueueProblems, "has">) {
    this.#problems = problems;
  }

  read(
    queues: ReadonlyMap<string, QueueCollection>,
    attempts: ReadonlyMap<string, QueueStats["attempts"]>,
    wallMs: number,
  ): readonly QueueStats[] {
    const statsOf = (name: string): QueueStats => ({
      ...queueNumbers(name, queues.get(name), wallMs),
      attempts: attempts.get(name) ?? { done: 0, failed: 0 },
      problems: byProblem((code) => Number(this.#problems.has(code, name))),
    });
    let others = { ...statsOf(""), name: OTHER_QUEUES };
    for (const name of new Set([...attempts.keys(), ...queues.keys()])) {
      if (this.#labeled.has(name)) continue;
      const mayLabel = name !== "" && name !== OTHER_QUEUES && this.#labeled.size < LIMITS.queuesInMetricsMax;
      if (mayLabel) this.#labeled.add(name);
      else if (name !== "") others = sumOf(others, statsOf(name));
      this.#hasOthers ||= !mayLabel;
    }
    return [...Array.from(this.#labeled, statsOf), ...(this.#hasOthers ? [others] : [])];
  }
}

function sumOf(a: QueueStats, b: QueueStats): QueueStats {
  const counts = Object.fromEntries(JOB_STATES.map((state) => [state, a.counts[state] + b.counts[state]]));
  return {
    name: a.name,
    counts: counts as Record<JobState, number>,
    workers: a.workers + b.workers,
    isPaused: a.isPaused || b.isPaused,
    oldestWaitingMs: Math.max(a.oldestWaitingMs ?? 0, b.oldestWaitingMs ?? 0),
    attempts: { done: a.attempts.done + b.attempts.done, failed: a.attempts.failed + b.attempts.failed },
    problems: byProblem((code) => Math.max(a.problems[code], b.problems[code])),
  };
}

function byProblem(numberOf: (code: QueueProblem) => number): QueueStats["problems"] {
  return Object.fromEntries(QUEUE_PROBLEMS.map((code) => [code, numberOf(code)])) as QueueStats["problems"];
}
