import type { Clock, ProblemReporter } from "../../env/index.ts";
import { isReportQueue } from "../outbox/report-name.ts";
import type { CollectionsState } from "../state/index.ts";
import { lagOf, type QueueCollection } from "../state/queue/index.ts";
import { lacksWorker } from "./queue-stats.ts";

/** Long enough for a deploy that replaces all workers. */
const GRACE_US = 60_000_000;
/** The most queues of one group that are reported, so that they leave room for the node's other problems. */
const REPORTED_MAX = 16;

/**
 * Reports the `no-worker` problem for the queues of one group. Without it, a missing worker would go unnoticed, because
 * `add` still succeeds.
 *
 * A queue is reported only after this node has seen jobs wait without a worker for a whole minute. The age of the jobs
 * does not count, because a busy queue has old jobs whenever its workers restart.
 *
 * For example, a deploy that leaves an hour-old backlog without workers for 20 seconds reports nothing.
 */
export class MissingWorkers {
  readonly #clock: Clock;
  readonly #group: string;
  readonly #problems: ProblemReporter;
  readonly #sinceUs = new Map<string, number>();

  constructor(clock: Clock, group: string, problems: ProblemReporter) {
    this.#clock = clock;
    this.#group = group;
    this.#problems = problems;
  }

  /** Called once per second while the member is online. */
  check(state: CollectionsState): void {
    const { queues } = state;
    if (queues.size === 0 && this.#sinceUs.size === 0) return;
    for (const name of this.#sinceUs.keys()) {
      const queue = queues.get(name);
      if (queue !== undefined && lacksWorker(state, queue)) continue;
      this.#sinceUs.delete(name);
      this.#problems.end("no-worker", name);
    }
    const nowUs = this.#clock.monotonicUs();
    for (const [name, queue] of queues)
      if (lacksWorker(state, queue) && !this.#sinceUs.has(name)) this.#sinceUs.set(name, nowUs);
    let count = 0;
    // The oldest come first.
    for (const [name, sinceUs] of this.#sinceUs) {
      if (nowUs - sinceUs < GRACE_US || ++count > REPORTED_MAX) return;
      const text = `jobs have been waiting for over a minute in queue \`${name}\` of group \`${this.#group}\`, which has no worker`;
      this.#problems.begin("no-worker", name, `${text}: ${fixOf(state, name)}`);
    }
  }

  stop(): void {
    for (const name of this.#sinceUs.keys()) this.#problems.end("no-worker", name);
    this.#sinceUs.clear();
  }
}

function fixOf(state: CollectionsState, name: string): string {
  if (isReportQueue(name))
    return "call `deliverJobs` with `onEnd` on a member, or if you have removed `onEnd` permanently, delete these reports with `mosaik jobs delete`";
  return lagOf(state, state.queues.get(name) as QueueCollection)
    ? "start a process that calls `follow` and `work` on it, or `clear()` the queue if it is no longer used"
    : "start a process that calls `work` on it, or pause the queue";
}
