/**
 * With each job, the relay adds a *report* to a second queue, with the same id and `after` that job. The rules of
 * `after` make the report due however the job ends, and keep the job from retention until the report is done.
 *
 * A failed or cancelled job can be retried, so its report is not done when it has been sent. It stays as a delayed job,
 * and its progress records which end it has seen. `JobReporter` runs the reports, and `ReportWatcher` wakes a delayed
 * one when its job changes.
 */
import type { Codec } from "../../wire/index.ts";
import { type CollectionGroup, internalHandleOf, internalsOf } from "../collection-group.ts";
import type { Access } from "../member/access-types.ts";
import { defineQueue } from "../queue/define-queue.ts";
import type { Queue } from "../queue/types.ts";
import { KIND } from "../state/index.ts";
import type { JobRecord, QueueCollection } from "../state/queue/index.ts";
import type { On } from "../transaction.ts";
import { bytesOf } from "../values.ts";
import { reportQueueNameOf } from "./report-name.ts";
import { progressOf, type ReportProgress } from "./report-progress.ts";

/** A report's value is that of its job, for the case that the job is deleted. Only `onEnd` needs it decoded. */
const ENCODED: Codec<Uint8Array> = { name: "bytes", encode: (bytes) => bytes, decode: (bytes) => bytes };
/** Two copies of a larger value may not fit into one command. */
const COPY_BYTES_MAX = 480 * 1_024;
const NO_BYTES = new Uint8Array();

/** A job queue, and the reports of the jobs that one state machine has emitted to it. */
export class ReportQueue {
  readonly group: CollectionGroup;
  readonly access: Access;
  readonly jobs: Queue<unknown, unknown>;
  readonly reports: Queue<Uint8Array, void, ReportProgress>;

  constructor(sender: string, group: CollectionGroup, jobs: Queue<unknown, unknown>) {
    this.group = internalHandleOf(group);
    this.access = accessOf(group);
    this.jobs = jobs;
    const options = { codec: ENCODED, keepDoneMs: 0, keepDoneCount: 0 };
    this.reports = this.group.collection(
      defineQueue<Uint8Array, void, ReportProgress>(reportQueueNameOf(sender, jobs.name), options),
    );
  }

  job(id: string): JobRecord | undefined {
    return storedJob(this.group, this.jobs.name, id);
  }

  report(id: string): JobRecord | undefined {
    return storedJob(this.group, this.reports.name, id);
  }

  /**
   * Adds the report of a job that the transaction has added under a unique id. `ReportWatcher` copies a large value
   * later.
   */
  add(on: On, id: string, value: Uint8Array): void {
    this.#add(on, id, value.length > COPY_BYTES_MAX ? NO_BYTES : value);
  }

  /**
   * Like `add`, for an id that may be in use. The report of an earlier job must go, because it no longer waits, and has
   * the wrong value.
   */
  replace(on: On, id: string): void {
    on(this.reports).delete(id);
    this.add(on, id, latestValueOf(this.job(id) as JobRecord));
  }

  /** True if `add` has left out the value. */
  lacksValue(id: string): boolean {
    const job = this.report(id)?.value === "" ? this.job(id) : undefined;
    return job !== undefined && latestValueOf(job).length > 0 && !job.hasEnded;
  }

  copyValue(on: On, id: string): void {
    if (!this.lacksValue(id)) return;
    on(this.reports).delete(id);
    this.#add(on, id, latestValueOf(this.job(id) as JobRecord));
  }

  /** True if a job has ended, and neither an unsent report nor another job needs it. */
  mayDrop(id: string): boolean {
    const [job, report] = [this.job(id), this.report(id)];
    if (job?.hasEnded !== true) return false;
    const progress = progressOf(report);
    if (report !== undefined && !(progress?.isSent && progress.mark === markOf(job))) return false;
    const queue = this.access.read(this.jobs.name, KIND.queue, id) as QueueCollection;
    return queue.edgesOf(id, 2).every(({ child }) => child.queue === this.reports.name);
  }

  #add(on: On, id: string, value: Uint8Array): void {
    on(this.reports).add(value, { id, after: [{ queue: this.jobs.name, id }] });
  }
}

/** Reads a job without decoding its value, which may need a newer `codec`. In a transaction, it counts as a read. */
export function storedJob(group: CollectionGroup, queue: string, id: string): JobRecord | undefined {
  return (accessOf(group).read(queue, KIND.queue, id) as QueueCollection | undefined)?.entries.get(id);
}

/** Differs for each end of a job. */
export function markOf(job: JobRecord | undefined): string {
  return job === undefined ? "deleted" : job.hasEnded ? `${job.endedAtMs} ${job.order}` : "open";
}

function latestValueOf(job: JobRecord): Uint8Array {
  return bytesOf((job.next ?? job).value);
}

function accessOf(group: CollectionGroup): Access {
  return internalsOf(group)?.access as Access;
}
