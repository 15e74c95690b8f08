import {
  type JobFailure,
  type JobInfo,
  type JobState,
  jobEditorOf,
  type Queue,
  type Written,
} from "../collections/index.ts";
import { wrongCall } from "../env/index.ts";
import { toBoardOptions } from "./bull-board-options.ts";
import { fromBoardValue, toBoardValue } from "./bull-board-values.ts";

/**
 * Bull Board's tabs, in their order, with the states that each one lists. It has no tab for cancelled jobs. They are
 * not listed as failed, because "Retry all" would then run them.
 */
export const TABS: ReadonlyMap<string, readonly JobState[]> = new Map<string, readonly JobState[]>([
  ["active", ["running"]],
  ["waiting", ["waiting"]],
  ["waiting-children", ["blocked"]],
  ["completed", ["done", "cancelled"]],
  ["failed", ["failed"]],
  ["delayed", ["delayed"]],
]);

export type BoardQueue = Queue<unknown, unknown>;
export type BoardJobInfo = JobInfo<unknown, unknown, unknown>;

/** What Bull Board needs to list a job. */
export interface BoardRow {
  toJSON(): object;
  getState(): Promise<string>;
  retry(): Promise<void>;
}

/**
 * Lists the jobs of one state, as they were at the start. A job whose value the codec rejects yields that error, and
 * the list continues.
 */
export function* jobsOrErrors(queue: BoardQueue, state: JobState, offset = 0): Generator<BoardJobInfo | Error> {
  for (let at = offset; at < queue.counts[state]; at++) {
    try {
      for (const job of queue.jobs(state, { offset: at })) {
        yield job;
        at++;
      }
      return;
    } catch (cause) {
      yield unreadable(cause);
    }
  }
}

/**
 * Like `jobsOrErrors`, but in the order in which the jobs failed. It reads `step` jobs at a time, so the loop must not
 * await.
 */
export function* oldestFailures(queue: BoardQueue, offset: number, step: number): Generator<BoardJobInfo | Error> {
  for (let end = queue.counts.failed - offset; end > 0; end -= step) {
    const start = Math.max(0, end - step);
    const jobs: (BoardJobInfo | Error)[] = [];
    for (const job of jobsOrErrors(queue, "failed", start)) if (jobs.push(job) === end - start) break;
    yield* jobs.reverse();
  }
}

function unreadable(cause: unknown): Error {
  return new Error(`this node cannot read the job: ${String(cause)}`);
}

/** A job that exists, but whose value the codec rejects. It can still be removed. */
export function unreadableJob(queue: BoardQueue, id: string, cause: unknown): BoardRow & { remove(): Promise<void> } {
  const row = placeholderRow("(unreadable)", unreadable(cause).message);
  return { ...row, toJSON: () => ({ ...row.toJSON(), id }), remove: async () => void (await queue.delete(id)) };
}

/** A row for a job that cannot be shown. */
export function placeholderRow(name: string, failedReason?: string): BoardRow {
  return {
    toJSON: () => ({ name, failedReason, timestamp: 0, progress: 0, attemptsMade: 0, ...NO_CONTENT }),
    getState: async () => "unknown",
    retry: async () => {},
  };
}

const NO_CONTENT = { opts: {}, data: null, returnvalue: null };

/** A job in the form of Bull's `Job`. */
export class BoardJob implements BoardRow {
  readonly id: string;
  readonly #queue: BoardQueue;
  readonly #job: BoardJobInfo;
  readonly #nameOf: ((value: never) => string) | undefined;

  constructor(queue: BoardQueue, job: BoardJobInfo, nameOf: ((value: never) => string) | undefined) {
    this.id = job.id;
    this.#queue = queue;
    this.#job = job;
    this.#nameOf = nameOf;
  }

  toJSON(): object {
    const job = this.#job;
    const { id, state, priority, failure } = job;
    const delay = state === "delayed" ? job.dueAtMs - job.addedAtMs : undefined;
    // The board marks every job with a failure as failed, even if a later attempt has succeeded, and offers to retry
    // it.
    const shown = state === "done" || state === "cancelled" ? undefined : failure;
    return {
      id,
      name: state === "cancelled" ? `${this.#jobName()} (cancelled)` : this.#jobName(),
      data: toBoardValue(job.value),
      returnvalue: job.state === "done" ? toBoardValue(job.result) : null,
      progress: toBoardValue(job.progress) ?? 0,
      attemptsMade: job.attempts,
      failedReason: shown && (shown.message || shown.reason),
      stacktrace: shown === undefined ? [] : [traceOf(shown)],
      timestamp: job.addedAtMs,
      processedOn: job.startedAtMs,
      processedBy: job.worker?.slice(0, 8),
      finishedOn: job.endedAtMs,
      delay,
      priority,
      opts: toBoardOptions(job, delay),
    };
  }

  async getState(): Promise<string> {
    return [...TABS].find(([, states]) => states.includes(this.#job.state))?.[0] ?? "unknown";
  }

  retry(): Promise<void> {
    return this.#retryIf("failed", "retry");
  }

  promote(): Promise<void> {
    return this.#retryIf("delayed", "promote");
  }

  async remove(): Promise<void> {
    await this.#queue.delete(this.id);
  }

  // An adapter cannot hide the buttons for the next three actions, so they all work.

  updateData(data: unknown): Promise<void> {
    return this.#edit("updateData", jobEditorOf(this.#queue).setValue(this.id, fromBoardValue(data)));
  }

  changeDelay(delayMs: number): Promise<void> {
    return this.#edit("changeDelay", jobEditorOf(this.#queue).reschedule(this.id, delayMs));
  }

  removeUnprocessedChildren(): Promise<void> {
    return this.#edit("removeUnprocessedChildren", jobEditorOf(this.#queue).deleteBlockers(this.id));
  }

  async getDependenciesCount(): Promise<{ readonly unprocessed: number }> {
    return { unprocessed: jobEditorOf(this.#queue).countBlockers(this.id) };
  }

  async #edit(action: string, editing: Written): Promise<void> {
    if ((await editing).result) return;
    throw wrongCall(
      action,
      `job \`${this.id}\` cannot be changed while it is ${this.#queue.get(this.id)?.state ?? "deleted"}`,
    );
  }

  async #retryIf(expected: JobState, action: string): Promise<void> {
    const { id, state } = this.#job;
    if (state !== expected) throw wrongCall(action, `job \`${id}\` must be ${expected}, but is ${state}`);
    await this.#queue.retry(id);
  }

  #jobName(): string {
    try {
      return String(this.#nameOf?.(this.#job.value as never) ?? this.#queue.name);
    } catch {
      // A value of the wrong shape is a likely reason to look at the board.
      return this.#queue.name;
    }
  }
}

/** The error tab shows only the stack trace, so that must include the message and the data of a rejection. */
function traceOf({ message, data, code, status, stack = "" }: JobFailure): string {
  const lines = stack.includes(message) ? [] : [message];
  if (code !== undefined) lines.push(`code: ${code}`);
  if (status !== undefined) lines.push(`status: ${status}`);
  if (data !== undefined) lines.push(`data: ${JSON.stringify(toBoardValue(data))}`);
  return [...lines, stack].join("\n").trim();
}
