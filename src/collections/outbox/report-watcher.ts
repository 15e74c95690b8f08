import { bindContext, type Handle } from "../../env/index.ts";
import { QueueTask } from "../queue/task.ts";
import type { QueueTaskHost } from "../queue/task-host.ts";
import type { CollectionsState, ItemChange } from "../state/index.ts";
import { type JobRecord, type QueueCollection, type QueueRecord, retryInQueue } from "../state/queue/index.ts";
import { REPORTS_MAX } from "./command-pacer.ts";
import { JobReporter, type JobReporterOptions } from "./job-reporter.ts";
import { progressOf } from "./report-progress.ts";
import { markOf } from "./report-queue.ts";

const WORKER = { concurrency: REPORTS_MAX, attempts: Number.POSITIVE_INFINITY, runAfterFailure: true } as const;
/** A worker renews its lease through the log, so it leaves after this long without reports. */
const IDLE_MS = 30_000;
const REPORTS_PER_COMMAND_MAX = 100;

/**
 * Looks after the reports of one queue on this node. It runs a worker while reports are due, wakes a delayed report
 * whose job has changed, and reports the problem `on-end-failed`. All of that follows from the replicated state, so any
 * member can do it, and a crash loses nothing.
 *
 * For example, an operator retries a failed job while no member runs. The first one that starts finds that the report
 * has seen a different end.
 */
export class ReportWatcher extends QueueTask {
  readonly interest = "queue";
  protected readonly role = "reporter";
  readonly #options: JobReporterOptions;
  readonly #jobChanges: JobListener;
  readonly #stop = new AbortController();
  readonly #startWorker: () => Handle;
  /** The reports to check. Undefined if changes may have been missed. */
  #changed: Set<string> | undefined;
  /** The errors of the reports that cannot be sent. */
  readonly #errors = new Map<string, string>();
  /**
   * The reports that were failing when this process started. It retries them immediately, because it may have the fix.
   */
  #inherited: Set<string> | undefined;
  #worker: Handle | undefined;
  #leaving: Handle | undefined;

  constructor(options: JobReporterOptions) {
    const { access, jobs, reports } = options.queue;
    super(access.queues, reports.name);
    this.#options = options;
    this.#jobChanges = new JobListener(access.queues, jobs.name, (id) => this.#onJobChanged(id));
    const reporter = new JobReporter(options);
    // Otherwise `onEnd` would run in the context of whichever call happened to wake this task.
    this.#startWorker = bindContext(() => reports.work((report) => reporter.run(report, this.#stop.signal), WORKER));
  }

  /** @throws `closed` */
  start(): void {
    this.open();
    this.#jobChanges.open();
  }

  /**
   * Waits for the commands in flight, so that a graceful shutdown repeats none.
   *
   * @param signal - ends that wait
   */
  async close(signal: AbortSignal): Promise<void> {
    this.end();
    await Promise.allSettled([this.#worker?.close({ signal }), this.#leaving?.close({ signal })]);
  }

  override end(...failure: Parameters<QueueTask["end"]>): void {
    super.end(...failure);
    this.#jobChanges.end();
    this.#stop.abort();
    this.#errors.clear();
    this.#reportProblem();
  }

  override onChange({ before, after }: ItemChange): void {
    const record = (after ?? before) as QueueRecord | undefined;
    if (record?.type === "job" && (needsChecks(record) || this.#errors.has(record.id))) this.#changed?.add(record.id);
  }

  override onReplaced(): void {
    this.#changed = undefined;
  }

  protected step(state: CollectionsState): Promise<unknown> | undefined {
    const { queue } = this.#options;
    const reports = state.queues.get(this.queue);
    this.#startOrStopWorker(reports);
    const changed = (this.#changed ??= this.#checkAll(reports));
    const stale: string[] = [];
    let incomplete: string | undefined;
    // An id stays until it needs nothing, so a command that fails is sent again.
    for (const id of changed) {
      if (stale.length === REPORTS_PER_COMMAND_MAX) break;
      if (this.#checkReport(id)) stale.push(id);
      else if (queue.lacksValue(id)) incomplete ??= id;
      else changed.delete(id);
    }
    this.#reportProblem();
    if (stale.length > 0) return this.#wake(stale);
    if (incomplete !== undefined) return queue.group.transaction((on) => queue.copyValue(on, incomplete));
    return reports && this.#dropBeyondCounts(state.queues.get(queue.jobs.name));
  }

  #onJobChanged(id: string): void {
    const report = this.host.options.state()?.queues.get(this.queue)?.entries.get(id);
    if (report?.state !== "delayed") return;
    this.#changed?.add(id);
    this.host.wake(this);
  }

  #startOrStopWorker(reports: QueueCollection | undefined): void {
    const { waiting, running } = reports?.indexes ?? {};
    // A member whose state machine has halted would only keep reports from the members that can send them.
    const hasHalted = this.#options.member.failure !== undefined;
    if (waiting?.size && !hasHalted) this.#worker ??= this.#startWorker();
    const isIdle = this.#worker !== undefined && !waiting?.size && !running?.size;
    const mustLeave = hasHalted && this.#worker !== undefined;
    if (!this.hasWaitedFor(isIdle || undefined, IDLE_MS) && !mustLeave) return;
    [this.#leaving, this.#worker] = [this.#worker, undefined];
    void this.#leaving?.close();
  }

  #checkAll(reports: QueueCollection | undefined): Set<string> {
    const ids = new Set<string>();
    for (const report of reports?.entries.values() ?? []) if (needsChecks(report)) ids.add(report.id);
    this.#errors.clear();
    this.#inherited ??= new Set([...ids].filter((id) => progressOf(reports?.entries.get(id))?.error !== undefined));
    return ids;
  }

  /**
   * Notes whether the report is failing.
   *
   * @returns true if it must be woken
   */
  #checkReport(id: string): boolean {
    const { queue } = this.#options;
    const report = queue.report(id);
    const progress = report?.hasEnded ? undefined : progressOf(report);
    if (progress?.error === undefined) this.#errors.delete(id);
    else this.#errors.set(id, progress.error);
    if (report?.state !== "delayed" || progress === undefined) return false;
    return progress.mark !== markOf(queue.job(id)) || this.#inherited?.has(id) === true;
  }

  async #wake(ids: readonly string[]): Promise<void> {
    await this.send(ids.map((id) => retryInQueue(this.queue, id)));
    for (const id of ids) this.#inherited?.delete(id);
  }

  /**
   * `keepFailedCount` and `keepDoneCount` spare a job that a report waits for, so the failed and cancelled jobs would
   * otherwise pile up.
   */
  #dropBeyondCounts(jobs: QueueCollection | undefined): Promise<unknown> | undefined {
    const { queue, parts } = this.#options;
    const { keepCounts } = jobs?.indexes.workers.first?.enlistment ?? parts;
    if (jobs === undefined || keepCounts === undefined) return undefined;
    const oldestOf = (state: "failed" | "cancelled", keep: number): readonly JobRecord[] => {
      const count = Math.min(jobs.indexes[state].size - keep, REPORTS_PER_COMMAND_MAX);
      return count > 0 ? jobs.indexes[state].leading(() => true, count) : [];
    };
    const oldest = [...oldestOf("failed", keepCounts.failed), ...oldestOf("cancelled", keepCounts.done)];
    const surplus = oldest.filter(({ id }) => queue.mayDrop(id));
    if (surplus.length === 0) return undefined;
    return queue.group.transaction((on) => {
      for (const job of surplus) {
        if (markOf(queue.job(job.id)) !== markOf(job) || !queue.mayDrop(job.id)) continue;
        on(queue.reports).delete(job.id);
        on(queue.jobs).delete(job.id);
      }
    });
  }

  #reportProblem(): void {
    const { from, queue, member } = this.#options;
    const name = `${queue.group.name}/${queue.jobs.name}`;
    const [first] = this.#errors;
    if (first === undefined) return member.problems.end("on-end-failed", name);
    const text = `group \`${from.name}\` has not received the end of job \`${first[0]}\` of \`${name}\`, because \`onEnd\` or its command failed`;
    member.problems.begin("on-end-failed", name, `${text}: ${first[1]}`);
  }
}

/** Most reports are done in their first run, and never get any progress. */
function needsChecks({ progress, value }: JobRecord): boolean {
  return progress !== "" || value === "";
}

/** Passes on the changes of a queue's jobs, because a task gets only those of one queue. */
class JobListener extends QueueTask {
  readonly interest = "queue";
  protected readonly role = "reporter";
  readonly #onChanged: (id: string) => void;

  constructor(host: QueueTaskHost, queue: string, onChanged: (id: string) => void) {
    super(host, queue);
    this.#onChanged = onChanged;
  }

  override onChange({ before, after }: ItemChange): void {
    const record = (after ?? before) as QueueRecord | undefined;
    if (record?.type === "job") this.#onChanged(record.id);
  }

  protected step(): undefined {}
}
