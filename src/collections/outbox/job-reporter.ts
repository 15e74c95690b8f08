import { backoffMs, MosaikError, tryWithin, withTimeout } from "../../env/index.ts";
import {
  type AnyMachine,
  DRAINS_QUEUE,
  type Group,
  type GroupInternals,
  internalCallsOf,
  isReasonLost,
  tagOf,
} from "../../groups/index.ts";
import { withLazyKey } from "../queue/lazy-key.ts";
import type { QueueParts } from "../queue/options.ts";
import type { Job, JobFailure } from "../queue/types.ts";
import { Warnings } from "../queue/warnings.ts";
import { JOB_BACKOFF, type JobRecord } from "../state/queue/index.ts";
import { textOf } from "../values.ts";
import { CommandPacer, type PacingResult } from "./command-pacer.ts";
import type { ReportProgress } from "./report-progress.ts";
import { markOf, type ReportQueue } from "./report-queue.ts";

/**
 * How a job has ended. `failure.reason` can also be `deleted`. A cancelled or deleted job may still have had its
 * effect. `idempotencyKey` is as in `JobInfo`, but a deleted job lacks it.
 */
export type EndedJob<Value, Result> = Readonly<
  { id: string; value: Value; idempotencyKey?: string } & (
    | { ok: true; result: Result }
    | { ok: false; failure: JobFailure }
  )
>;

export type Report = Job<Uint8Array, void, ReportProgress>;

export interface JobReporterOptions extends Pick<GroupInternals, "env" | "logger" | "member"> {
  readonly from: Group<AnyMachine>;
  readonly queue: ReportQueue;
  /** The job queue as this process has defined it. */
  readonly parts: QueueParts;
  readonly onEnd: (job: EndedJob<unknown, unknown>) => unknown;
}

const RETRY_MS = 1_000;
/** How long a report waits for the state machine's group or for the pacer, before another member gets its turn. */
const WAIT_MS = 5_000;
const EXECUTE_OPTIONS = { timeoutMs: 2 * WAIT_MS, [DRAINS_QUEUE]: true } as const;
/** Only a safety net, because `ReportWatcher` wakes the report. */
const RECHECK_MS = 86_400_000;
/** A report that finds too many others waiting behind throws returns after half of its age, up to this time. */
const CROWDED_OUT_MS_MAX = 60_000;
const ERROR_CHARACTERS_MAX = 500;
const DELETED: JobFailure = { reason: "deleted", data: undefined, message: "the job was deleted", stack: undefined };

/** These pass, or the group reports them itself. */
const UNAVAILABLE = [
  "group-offline",
  "outcome-unknown",
  "result-unavailable",
  "overloaded",
  "closed",
  "machine-failed",
] as const;
/** These can end without a restart, and a try is cheap, whereas a command that throws costs a rebuild of the state. */
const REFUSED = ["group-full", "command-unsupported", "not-allowed"] as const;
const REFUSED_BACKOFF = { firstMs: RETRY_MS, maxMs: 10_000 } as const;

/**
 * Runs reports: it turns the end of a job into a command. A report never fails, because retention could then drop its
 * job.
 */
export class JobReporter {
  readonly #options: JobReporterOptions;
  readonly #warnings: Warnings;
  readonly #pacer: CommandPacer;

  constructor(options: JobReporterOptions) {
    this.#options = options;
    this.#warnings = new Warnings(options.env.clock, options.logger);
    this.#pacer = new CommandPacer(options.env, () => options.queue.group.position);
  }

  /** @param stop - aborts when the relay closes */
  async run(report: Report, stop: AbortSignal): Promise<void> {
    const { queue } = this.#options;
    const { id, progress } = report;
    // Deleting a job whose end was sent is no new end.
    if (progress?.isSent && queue.job(id) === undefined) return;
    const seen = markOf(queue.job(id));
    // The job was retried or replaced, or its id was used again.
    if (progress?.mark !== seen && (progress !== undefined || seen === "open")) await report.save({ mark: seen });
    if (seen === "open") throw report.postpone(RECHECK_MS);
    if (report.progress?.isSent) return this.#keepForRetry(report, seen);
    await this.#untilOnline(report, stop);
    const job = queue.job(id);
    if (markOf(job) !== seen) throw report.postpone(0);
    const result = await this.#send(report, job, stop);
    if (result !== "executed") throw report.postpone(result === "aborted" ? RETRY_MS : this.#crowdedOutMs(report));
    if (job === undefined || job.state === "done") return;
    await report.save({ mark: seen, isSent: true });
    return this.#keepForRetry(report, seen);
  }

  /**
   * Unlike the wait inside `execute`, this one can end as soon as the relay closes, because no command is in flight.
   */
  async #untilOnline(report: Report, stop: AbortSignal): Promise<void> {
    const { from, env } = this.#options;
    const isOnline = (): boolean => from.state === "online";
    if (isOnline()) return;
    await tryWithin(env, { timeoutMs: WAIT_MS, signal: stop }, (signal) => from.when.online({ signal })).catch(
      () => {},
    );
    if (!isOnline()) throw report.postpone(RETRY_MS);
  }

  /** @throws the report's postponement, if `onEnd` or its command fails */
  async #send(report: Report, job: JobRecord | undefined, stop: AbortSignal): Promise<PacingResult> {
    const { from, queue, onEnd, env } = this.#options;
    const { id, signal } = report;
    const fields = { group: from.name, queue: queue.jobs.name, id };
    let command: unknown;
    try {
      command = onEnd(this.#endOf(report));
      return command === undefined ? "executed" : await this.#executePaced(report, job, command, stop);
    } catch (cause) {
      // If the reason was lost, the next try shows whether the command throws or is rejected.
      const isUndecided = MosaikError.is(cause, ...UNAVAILABLE) || isReasonLost(cause);
      if (signal.aborted || (command !== undefined && isUndecided)) throw report.postpone(RETRY_MS);
      if (command !== undefined && MosaikError.is(cause, "command-rejected")) {
        this.#warnings.warn({ ...fields, reason: cause.details.reason }, "the command of `onEnd` was rejected");
        return "executed";
      }
      this.#warnings.warn({ ...fields, cause }, "`onEnd` or its command has failed, and will be retried");
      const failures = (report.progress?.failures ?? 0) + 1;
      await report.save({ mark: markOf(job), error: errorTextOf(cause), failures });
      const backoff = MosaikError.is(cause, ...REFUSED) ? REFUSED_BACKOFF : JOB_BACKOFF;
      throw report.postpone(backoffMs(failures, backoff, env.random));
    }
  }

  /** @throws the errors of `execute` */
  async #executePaced(
    { id, signal, progress }: Report,
    job: JobRecord | undefined,
    command: unknown,
    stop: AbortSignal,
  ): Promise<PacingResult> {
    const { from, queue, env } = this.#options;
    const paced = {
      name: tagOf(command) ?? "",
      position: job?.position ?? 0,
      isRetry: progress?.failures !== undefined,
      // The job can be retried or replaced during the wait, and only its latest end is sent.
      isStale: () => signal.aborted || markOf(queue.job(id)) !== markOf(job),
      execute: () => internalCallsOf(from).execute(command as never, { signal, ...EXECUTE_OPTIONS }),
    };
    return withTimeout(env, { timeoutMs: WAIT_MS, signal: stop }, (waiting) => this.#pacer.run(paced, waiting));
  }

  #crowdedOutMs({ id }: Report): number {
    const { queue, env } = this.#options;
    const nowMs = env.clock.wallMs();
    const ageMs = nowMs - (queue.job(id)?.endedAtMs ?? queue.report(id)?.addedAtMs ?? nowMs);
    return Math.ceil(Math.min(CROWDED_OUT_MS_MAX, Math.max(RETRY_MS, ageMs / 2)));
  }

  /** @throws what the queue's `codec` throws */
  #endOf({ id, value }: Report): EndedJob<unknown, unknown> {
    const { queue, parts } = this.#options;
    const job = queue.jobs.get(id);
    if (job === undefined) return { id, value: parts.values.decode(textOf(value)), ok: false, failure: DELETED };
    const end: EndedJob<unknown, unknown> =
      job.state === "done"
        ? { id, value: job.value, ok: true, result: job.result }
        : { id, value: job.value, ok: false, failure: job.failure as JobFailure };
    return withLazyKey(end, () => job.idempotencyKey);
  }

  /**
   * Keeps the report for as long as retention would keep its job. They then go together, so no `retry` comes in
   * between.
   */
  async #keepForRetry(report: Report, mark: string): Promise<void> {
    const { queue, env } = this.#options;
    const { id } = report;
    const leftMs = (queue.job(id)?.wakeAtMs ?? 0) - env.clock.wallMs();
    if (leftMs > 0) throw report.postpone(Math.max(RETRY_MS, leftMs));
    await report.finish((on) => {
      if (markOf(queue.job(id)) !== mark) throw report.postpone(0);
      if (queue.mayDrop(id)) on(queue.jobs).delete(id);
    });
  }
}

function errorTextOf(error: unknown): string {
  const cause = MosaikError.is(error, "command-failed") ? (error.cause ?? error) : error;
  return (cause instanceof Error ? cause.message : String(cause)).slice(0, ERROR_CHARACTERS_MAX).toWellFormed();
}
