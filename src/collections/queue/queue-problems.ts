import { DEPLOY_QUIET_MS, type ProblemReporter, utcText } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { CollectionsState } from "../state/index.ts";
import { backlogBytesLeft, type QueueCollection } from "../state/queue/index.ts";
import type { AbandonedSchedules } from "./abandoned-schedules.ts";
import type { AttemptMonitor } from "./attempt-monitor.ts";
import type { QueueStalls } from "./queue-stalls.ts";
import type { SkippingSchedules } from "./skipping-schedules.ts";
import type { StoppedSchedule } from "./task-host.ts";

export const QUEUE_PROBLEMS = [
  "failed-jobs",
  "queue-failing",
  "queue-full",
  "queue-stalled",
  "schedule-abandoned",
  "schedule-stopped",
] as const;
export type QueueProblem = (typeof QUEUE_PROBLEMS)[number];

/**
 * A problem starts at the share `from`, and lasts down to `until`. `addMany` and followers already wait at 7/8 of a
 * queue's limit.
 */
const FULL = { from: 0.8, until: 0.7 } as const;
/** The share that failed jobs have taken of the memory that `add` would have without them. */
const FAILED = { from: 1 / 3, until: 1 / 4 } as const;
/** Failed jobs that use less than this share of the limit are not reported, because deleting them would hardly help. */
const FAILED_SHARE_MIN = 1 / 32;
/** The most workers that a message names. */
const NAMED_MAX = 3;
/** The most problems of one code in one group, so that they leave room for the node's others. */
const REPORTED_MAX = 16;

export interface QueueProblemsOptions {
  readonly group: string;
  readonly problems: ProblemReporter;
  readonly describe: (peer: PeerId) => string;
  /** The `maxBytes` of the queues, as this process has defined them. */
  readonly limits: ReadonlyMap<string, number>;
  readonly stoppedSchedules: ReadonlyMap<string, StoppedSchedule>;
  readonly abandonedSchedules: AbandonedSchedules;
  readonly skippingSchedules: SkippingSchedules;
  readonly attempts: AttemptMonitor;
  readonly stalls: QueueStalls;
}

/**
 * Reports the advisory problems of one group's queues, so that an operator can act before `add` fails or a stopped
 * schedule is missed.
 *
 * Each `check` derives the problems from the current state, and ends those that no longer apply. A problem about memory
 * ends at a lower threshold than it starts at, so that alerts do not flap.
 *
 * For example, `queue-full` starts when a queue reaches 80% of its `maxBytes`, lasts at 75%, and ends below 70%.
 */
export class QueueProblems {
  readonly #options: QueueProblemsOptions;
  /** The queues that have each problem. */
  readonly #open: Record<QueueProblem, ReadonlyMap<string, string>> = {
    "failed-jobs": NONE,
    "queue-failing": NONE,
    "queue-full": NONE,
    "queue-stalled": NONE,
    "schedule-abandoned": NONE,
    "schedule-stopped": NONE,
  };

  constructor(options: QueueProblemsOptions) {
    this.#options = options;
  }

  has(code: QueueProblem, queue: string): boolean {
    return this.#open[code].has(queue);
  }

  /** Called once per second while the member is online. */
  check(state: CollectionsState): void {
    const { problems, attempts, stalls } = this.#options;
    const failing = attempts.check(state);
    const stalled = stalls.check(state);
    for (const name of failing.keys()) stalled.delete(name);
    if (state.queues.size === 0) return this.stop();
    for (const [name, text] of this.#replace("queue-failing", this.#failingQueues(state, failing)))
      problems.begin("queue-failing", name, text, { isLoggedOnce: true });
    for (const [name, text] of this.#replace("queue-stalled", stalled)) problems.begin("queue-stalled", name, text);
    for (const [name, text] of this.#replace("failed-jobs", this.#failedJobs(state)))
      problems.begin("failed-jobs", name, text);
    for (const [name, text] of this.#replace("queue-full", this.#fullQueues(state)))
      problems.begin("queue-full", name, text);
    for (const [name, text] of this.#replace("schedule-abandoned", this.#abandonedSchedules(state)))
      problems.begin("schedule-abandoned", name, text, { quietMs: DEPLOY_QUIET_MS, isLoggedOnce: true });
    for (const [name, text] of this.#replace("schedule-stopped", this.#stoppedSchedules(state)))
      problems.begin("schedule-stopped", name, text);
  }

  stop(): void {
    for (const code of QUEUE_PROBLEMS) this.#replace(code, NONE);
  }

  /**
   * Ends the problems that are over.
   *
   * @param messages - by queue
   * @returns those to report
   */
  #replace(code: QueueProblem, messages: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
    const { problems } = this.#options;
    const open = messages.size <= REPORTED_MAX ? messages : new Map([...messages].slice(0, REPORTED_MAX));
    for (const name of this.#open[code].keys()) if (!open.has(name)) problems.end(code, name);
    this.#open[code] = open;
    return open;
  }

  #failedJobs(state: CollectionsState): Map<string, string> {
    const { group } = this.#options;
    const failing = [...state.queues.values()].filter(({ failedBytes }) => failedBytes > 0);
    const allBytes = failing.reduce((sum, { failedBytes }) => sum + failedBytes, 0);
    const messages = new Map<string, string>();
    for (const queue of failing) {
      const { name, failedBytes, backlogBytes } = queue;
      const share = this.has("failed-jobs", name) ? FAILED.until : FAILED.from;
      const isCrowding = (bytes: number, leftBytes: number, bytesMax: number): boolean =>
        bytes >= bytesMax * FAILED_SHARE_MIN && bytes >= share * (bytes + leftBytes);
      const bytesMax = this.#bytesMaxOf(queue);
      // Of several queues that fill the group together, the larger ones are named.
      const fillsGroup =
        2 * failedBytes * failing.length >= allBytes && isCrowding(allBytes, backlogBytesLeft(state), state.bytesMax);
      if (!fillsGroup && !(bytesMax > 0 && isCrowding(failedBytes, bytesMax - backlogBytes, bytesMax))) continue;
      const text = `failed jobs are piling up in queue \`${name}\` of group \`${group}\`, and \`add\` fails once they fill the ${fillsGroup ? "group" : "queue"}`;
      const jobs = `${shellWord(`${group}/${name}`)} --failed`;
      const drop = `If you will not retry them, run \`mosaik jobs delete ${jobs}\`, or set \`keepFailedCount\``;
      messages.set(name, `${text}: fix the cause, and run \`mosaik jobs retry ${jobs}\`. ${drop}`);
    }
    return messages;
  }

  #failingQueues({ queues }: CollectionsState, failing: ReadonlyMap<string, ReadonlySet<string>>): Map<string, string> {
    const { group, describe } = this.#options;
    const messages = new Map<string, string>();
    for (const [name, reasons] of [...failing].slice(0, REPORTED_MAX)) {
      const workers = queues.get(name)?.indexes.workers.leading(() => true) ?? [];
      const peers = [...new Set(workers.map(({ enlistment }) => enlistment.peer))];
      const where = peers.length === 0 ? "" : `, whose workers run on ${listOf(peers.map(describe).sort())}`;
      const why = [...reasons].sort().map((reason) => `\`${reason}\``);
      const text = `all attempts fail, with the reason ${why.join(" or ")}, in queue \`${name}\` of group \`${group}\`${where}`;
      const list = `mosaik jobs list ${shellWord(`${group}/${name}`)}`;
      messages.set(name, `${text}: find the errors with \`${list}\`, and pause the queue while you fix them`);
    }
    return messages;
  }

  #fullQueues({ queues }: CollectionsState): Map<string, string> {
    const messages = new Map<string, string>();
    for (const [name, queue] of queues) {
      const bytesMax = this.#bytesMaxOf(queue);
      if (bytesMax === 0 || queue.backlogBytes < bytesMax * (this.has("queue-full", name) ? FULL.until : FULL.from))
        continue;
      const text = `queue \`${name}\` of group \`${this.#options.group}\` is at or near its \`maxBytes\` of ${bytesMax}, where it takes no new jobs`;
      messages.set(
        name,
        `${text}: add workers, delete failed jobs that you will not retry, or raise the queue's \`maxBytes\``,
      );
    }
    return messages;
  }

  #abandonedSchedules(state: CollectionsState): Map<string, string> {
    const { group, abandonedSchedules } = this.#options;
    const messages = new Map<string, string>();
    for (const [queue, { id, count }] of abandonedSchedules.check(state)) {
      const others = count === 1 ? "" : ` and ${count - 1} more`;
      const text = `no member runs the schedule \`${id}\`${others} in queue \`${queue}\` of group \`${group}\`, so no jobs are added`;
      const remove = `mosaik jobs unschedule ${shellWord(`${group}/${queue}`)} ${shellWord(id)}`;
      messages.set(queue, `${text}: call \`schedule\` at every start. If it is obsolete, run \`${remove}\``);
    }
    return messages;
  }

  #stoppedSchedules(state: CollectionsState): Map<string, string> {
    return new Map([...this.#skippingSchedules(state), ...this.#thrownSchedules(state)]);
  }

  #skippingSchedules(state: CollectionsState): Map<string, string> {
    const { group, skippingSchedules } = this.#options;
    const messages = new Map<string, string>();
    for (const [queue, schedules] of skippingSchedules.check(state)) {
      const ids = schedules.map(({ id }) => id).sort();
      const until = utcText(Math.min(...schedules.map(({ untilMs }) => untilMs)));
      const named = `${ids.length === 1 ? "schedule" : "schedules"} ${ids.map((id) => `\`${id}\``).join(", ")}`;
      const text = `no jobs are added until ${until} for the ${named} in queue \`${queue}\` of group \`${group}\`, because a clock was ahead`;
      const remove = `mosaik jobs unschedule ${[`${group}/${queue}`, ...ids].map(shellWord).join(" ")}`;
      const fix = `once all clocks are right, run \`${remove}\`, and restart the nodes that call \`schedule\``;
      messages.set(queue, `${text}: ${fix}. The times that ran early then run again`);
    }
    return messages;
  }

  #thrownSchedules({ queues }: CollectionsState): Map<string, string> {
    const messages = new Map<string, string>();
    for (const { task, id } of this.#options.stoppedSchedules.values()) {
      if (messages.has(task.queue) || queues.get(task.queue)?.mark(false, id) === undefined) continue;
      const text = `the schedule \`${id}\` in queue \`${task.queue}\` of group \`${this.#options.group}\` has stopped, because its \`next\` threw`;
      messages.set(task.queue, `${text}: find the error in the log, fix it, and call \`schedule\` again`);
    }
    return messages;
  }

  #bytesMaxOf(queue: QueueCollection): number {
    return this.#options.limits.get(queue.name) ?? queue.workersBytesMax;
  }
}

const NONE: ReadonlyMap<string, string> = new Map();

function listOf(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  return `${names.slice(0, NAMED_MAX).join(", ")}${more}`;
}

function shellWord(text: string): string {
  return /^[\w./:@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
