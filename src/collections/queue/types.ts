import type { Deadline, Handle, Options, Subscription } from "../../env/index.ts";
import type { PeerId } from "../../identity/index.ts";
import type { Lease } from "../lease.ts";
import type { WatchOptions, Written } from "../options.ts";
import type { JobName, JobState } from "../state/queue/index.ts";
import type { On } from "../transaction.ts";
import type { ReplicatedList } from "../views/list.ts";
import type { Synced, SyncedOption } from "../views/synced.ts";

/**
 * `running` is how many jobs may run at once. `rate` allows at most `count` starts in any span of `perMs`, in group
 * time.
 *
 * The group counts a job toward a rate when a worker takes it. A worker that was blocked and starts its jobs late still
 * keeps to the rate itself, and hands back the jobs that have waited for more than `perMs`. After a shorter delay, its
 * starts can share a period with those of other workers.
 */
export type Limit = {
  readonly running?: number | undefined;
  readonly rate?: Readonly<{ count: number; perMs: number }> | undefined;
};

/**
 * The settings of a queue. To change them, deploy new values, because each process sends its own with its commands. A
 * new `keepDoneMs` or `keepFailedMs` does not affect jobs that have already ended.
 */
export type QueueOptions = {
  /** Limits how many jobs run concurrently, or how often they start, across all workers. Default: none. */
  readonly limit?: Limit | undefined;
  /** Like `limit`, but counted separately for the jobs of each `key`. `running` defaults to 1. */
  readonly limitPerKey?: Limit | undefined;
  /**
   * The queue's memory limit, beyond which `add` fails with `group-full`. With or without this option, `add` also fails
   * once the group has used three quarters of its own `maxBytes`.
   *
   * Existing jobs still have to store their progress, results and failures, so the queue can grow to twice this limit:
   *
   * - Beyond 1.5 times the limit, a failure is stored with only its `reason`.
   * - The last free memory (up to 64 KiB) is reserved for one job, because half-finished jobs could otherwise fill the
   *   queue and wait for each other. While one job's progress uses that reserve, `job.save` throws `group-full` for any
   *   other job whose progress would grow.
   * - At twice the limit, `job.save` and `job.finish` throw `group-full`. An attempt also fails if its result does not
   *   fit, and a `run` call or a job with `after` is waiting for that result.
   *
   * Only `follow` can exceed these limits: if a single item of the list is larger than `maxBytes`, it becomes a job
   * once the queue is idle.
   */
  readonly maxBytes?: number | undefined;
  /**
   * How long a done or cancelled job is kept. Default: an hour. The oldest are dropped early if such jobs use 1/16 of
   * the memory limit.
   */
  readonly keepDoneMs?: number | undefined;
  /**
   * How long a failed job is kept. The queue never drops it early to free memory, but a new job with the same id
   * replaces it. Default: 14 days.
   */
  readonly keepFailedMs?: number | undefined;
  /**
   * How many done and cancelled jobs are kept at most. The oldest are dropped first, and those that another job needs
   * for its `after` do not count. Default: no maximum.
   */
  readonly keepDoneCount?: number | undefined;
  /** The same for failed jobs. Default: no maximum. */
  readonly keepFailedCount?: number | undefined;
};

/** The options of one job, for `queue.add` and `emit`. */
export type JobOptions = {
  /**
   * Deduplicates jobs: `add` does nothing if an unfinished job has this id. If that job is done, failed or cancelled,
   * the new one replaces it. Default: a new unique id.
   */
  readonly id?: string | undefined;
  /**
   * If the job with this `id` has not ended, it gets this value, key, priority and time, and restarts at its first
   * attempt. Requires `id`. With `delayMs`, this is a debounce. If the job is running, the last replacement starts
   * after that attempt.
   */
  readonly replace?: boolean | undefined;
  /**
   * Orders related jobs, such as those of one tenant. Jobs with the same key start in the order in which they became
   * due. A job that waits for a retry stays ahead of the later ones, unless `limitPerKey.running` is above 1. Different
   * keys take turns, so a key with many jobs cannot starve the others.
   *
   * If a key's next job and a job without a key have the same priority, the one that became due first starts first. A
   * retry counts as due from the end of its backoff.
   */
  readonly key?: string | undefined;
  /**
   * The lowest starts first, and ties go to the job that became due first. It does not reorder the jobs of one key.
   * Default: 0.
   */
  readonly priority?: number | undefined;
  /** The job starts no earlier than this long from now, by the wall clock. */
  readonly delayMs?: number | undefined;
  /** The job starts no earlier than this time. Cannot be combined with `delayMs`. */
  readonly at?: number | Date | undefined;
  /**
   * The job waits until these jobs of the same group have ended. If one has failed, or was cancelled or deleted before
   * it was done, this job fails without running, with the reason `dependency-failed`. Unless they are deleted or their
   * ids reused, they are kept until this one has ended, so its handler can `get` their results. If it fails, they stay
   * for its retry, within a sixteenth of `maxBytes`. A job that does not exist when this one is added counts as done,
   * but the order within a transaction or an array for `addMany` does not matter. The result of an `add` in another
   * group is rejected. Cannot be combined with `replace`.
   */
  readonly after?: readonly JobName[] | undefined;
  /** The job runs even if a job in its `after` did not succeed. Its worker can also ask for that. */
  readonly runAfterFailure?: boolean | undefined;
  /** How often this job is tried. Default: the worker's `attempts`. */
  readonly attempts?: number | undefined;
  /** The wait after each failed attempt of this job. Default: the worker's `backoffMs`. */
  readonly backoffMs?: number | undefined;
};

/** A schedule that the group remembers. Times are in milliseconds since 1970. */
export type ScheduleInfo = {
  readonly id: string;
  /** The last time that it has taken, or when it was created if it has not taken one yet. */
  readonly lastAtMs: number;
  /** Known only on a node that has this schedule open. */
  readonly nextAtMs: number | undefined;
};

/**
 * `reason` and `data` come from a `Rejection`. Otherwise `reason` is `error`, `timeout`, `worker-lost`, `group-full`,
 * `cancelled`, or `dependency-failed`, whose `data` names the job in `after` that did not succeed.
 */
export type JobFailure = {
  readonly reason: string;
  readonly data: unknown;
  readonly message: string;
  readonly stack: string | undefined;
  /** The error's `code`, such as `ECONNREFUSED`, or else that of its cause. */
  readonly code?: string | number;
  /** The error's `status` or `statusCode`, such as 503, or else that of its cause. */
  readonly status?: string | number;
};

/** A copy of a job, as this member knows it. Times are in milliseconds since 1970. */
export type JobInfo<Value, Result, Progress> = Readonly<
  {
    id: string;
    value: Value;
    key: string | undefined;
    /**
     * The key that the job's handler gets. It is computed when you read it, and is not enumerable, so a spread or
     * `JSON.stringify` leaves it out.
     */
    idempotencyKey?: string;
    priority: number;
    /** The attempts that have started, except for those that were postponed or handed back. */
    attempts: number;
    /** The `attempts` and `backoffMs` that it was added with. Absent if it has neither. */
    retries?: Pick<JobOptions, "attempts" | "backoffMs">;
    progress: Progress | undefined;
    /** Why the last failed attempt failed. */
    failure: JobFailure | undefined;
    /** The node that runs the job, or ran it last. */
    worker: PeerId | undefined;
    addedAtMs: number;
    /** When a delayed job becomes due. For other jobs, when they first did. */
    dueAtMs: number;
    startedAtMs: number | undefined;
    endedAtMs: number | undefined;
  } & (
    | { state: "done"; result: Result }
    | { state: "failed" | "cancelled"; failure: JobFailure }
    | { state: "waiting" | "delayed" | "blocked" | "running" }
  )
>;

/** What a worker's hooks and `backoffMs` get of a `Job`. `value` is undefined if the `codec` cannot decode it. */
export type JobAttempt<Value> = Omit<Job<Value>, "save" | "finish" | "postpone" | "signal" | "isHeld">;

/** The options of a worker, for `queue.work`. */
export type WorkOptions<Value = unknown, Result = unknown> = {
  /**
   * How many jobs this worker runs at once. Default: 1.
   *
   * A handler deadlocks if it awaits `queue.run` for a job that cannot start until the handler returns, because the job
   * has the same `key` or no slot is free. It also deadlocks if it awaits its own worker's `close`. Both are logged as
   * a `possible deadlock` after a minute without progress.
   */
  readonly concurrency?: number | undefined;
  /**
   * How often a job is tried, unless it has its own `attempts`. An attempt counts when it starts, so a job that kills
   * its workers fails too. Default: 5.
   *
   * With the default or `Infinity`, a handler that throws `machine-failed` or `command-unsupported`, as during a deploy,
   * uses no attempt for up to an hour. If you state a number, such a run uses an attempt, and unless you set
   * `backoffMs`, the waits grow to span that hour.
   */
  readonly attempts?: number | undefined;
  /**
   * The wait after a failed attempt, unless the job has its own. The default, which also applies after a lost worker,
   * is 1 s, doubling up to an hour, with jitter.
   */
  readonly backoffMs?: number | ((attempt: number, error: unknown, job: JobAttempt<Value>) => number) | undefined;
  /** An attempt fails after this time, and its `signal` aborts. Default: no limit. */
  readonly attemptTimeoutMs?: number | undefined;
  /**
   * How long this worker's jobs wait if its process dies. It does not limit how long a job may take. Default: 15,000.
   * Minimum: 5,000.
   *
   * A worker cannot renew its lease while a handler blocks the event loop, so it sends its renewals and results before
   * it starts the next handler. That does not help if handlers first await I/O and then block, because several of them
   * can then block in a row. In that case, keep a handler's blocking time multiplied by `concurrency` under half of
   * `leaseMs`.
   */
  readonly leaseMs?: number | undefined;
  /**
   * Runs jobs even if a job in their `after` did not succeed. Default: false, so they fail without a call of the handler
   * or a hook.
   */
  readonly runAfterFailure?: boolean | undefined;
  /**
   * Called on this node once the group has recorded that an attempt of this worker is done.
   *
   * Neither hook is awaited, and what they throw is only logged. An attempt that is postponed, handed back or cancelled
   * calls neither.
   */
  readonly onCompleted?: ((job: JobAttempt<Value>, result: Result) => unknown) | undefined;
  /**
   * The same for each failed attempt, with what the handler threw, or the reason of `signal` after a timeout or a lost
   * lease. An attempt that is postponed, handed back or cancelled has not failed.
   */
  readonly onFailed?:
    | ((job: JobAttempt<Value>, error: unknown, outcome: Readonly<{ isLastAttempt: boolean }>) => unknown)
    | undefined;
};

/** Prevents an asynchronous function from matching where the result is `void`. */
// biome-ignore lint/suspicious/noConfusingVoidType: a union with `void` accepts no promise
export type Synchronous<Result> = [Result] extends [void] ? void | undefined : Result;

/**
 * One attempt at a job.
 *
 * `signal` aborts when the lease is lost (`lease-lost`), the job is cancelled or times out (`job-failed`), or the
 * worker stops waiting for it (`closed`). The handler's result is then ignored, as it is once `isHeld` was false. The
 * job keeps its key and its place in `limit` until the handler returns, but for at most `leaseMs`.
 *
 * `token` increases with each attempt at a job, and with each job of a key, so an external resource can reject lower
 * ones. Jobs that start together share a token.
 */
export interface Job<Value, Result = void, Progress = unknown> extends Pick<Lease, "token" | "signal" | "isHeld"> {
  readonly id: string;
  /**
   * 32 hex digits that are the same for all attempts at this job, even after `retry`, and different for every other
   * job, even one with this `id`.
   */
  readonly idempotencyKey: string;
  readonly value: Value;
  readonly key: string | undefined;
  /** Starts at 1. */
  readonly attempt: number;
  /** When the job first became due. For a schedule, the time that the job stands for. */
  readonly dueAtMs: number;
  readonly after: readonly JobName[];
  /** What was saved last, by this attempt or an earlier one. */
  readonly progress: Progress | undefined;

  /**
   * Stores how far the job has come, so that all members see it and the next attempt can continue from there. It waits
   * for room to send.
   *
   * Without `write`, you need not await it: a later call may replace it, and its failure does not fail the attempt
   * unless the handler throws the error. A call after the attempt has ended stores nothing, and is never an unhandled
   * rejection.
   *
   * @param write - a transaction that commits with the progress
   * @throws the reason of `signal`, if the attempt no longer counts; `too-large`, `not-encodable`; `group-full`, as for
   * `finish`
   */
  save(progress: Progress, write?: (on: On) => Synchronous<void>): Promise<void>;

  /**
   * Ends the job with the result of `write`, in one transaction with its writes, so they take effect exactly once. Once
   * it has resolved, what the handler returns or throws is ignored. It waits through elections, and for room to send.
   * Within `write`, the job has not ended yet, so adding its `id` again needs `replace`.
   *
   * @throws what `write` throws
   * @throws `group-full`. If the handler rethrows it unchanged, the job is postponed, and uses up attempts only after
   * ten minutes
   * @throws the reason of `signal`. The transaction may still have committed, and then the job does not run again
   */
  finish(write: (on: On) => Synchronous<Result>): Promise<Result>;

  /**
   * Returns an error that postpones the job, and does nothing unless you throw that error. The job then runs again
   * after `delayMs`, and this attempt does not count.
   */
  postpone(delayMs: number): Error;
}

/** A job's state or progress changed. `job` is undefined if it was deleted or dropped. */
export type JobChange<Value, Result, Progress> = {
  readonly id: string;
  readonly job: JobInfo<Value, Result, Progress> | undefined;
  readonly position: number;
};

/**
 * A replicated job queue. Reads are local. `add`, `cancel`, `retry`, `delete`, `pause`, `resume` and `unschedule` can
 * be part of a transaction.
 *
 * `work`, `schedule` and `follow` return immediately, and their handles keep working through elections. If one cannot
 * continue, its `closed` gives the error.
 */
export interface Queue<Value, Result = void, Progress = unknown, In = Value> {
  readonly name: string;
  readonly counts: Readonly<Record<JobState, number>>;
  readonly workers: readonly Readonly<{ peer: PeerId; concurrency: number; running: number }>[];
  readonly isPaused: boolean;
  /**
   * Returns a copy of the job, which can be stale on a member. Returns `undefined` for an unknown id, and also for an
   * ended job that is no longer kept: by default, a done job after an hour.
   *
   * @throws `not-ready` on a member that has not been online yet
   */
  get(id: string): JobInfo<Value, Result, Progress> | undefined;
  /**
   * Returns the jobs in one state, as they were when the loop started. The oldest comes first, or the next due if
   * delayed, or the latest if ended.
   */
  jobs(state: JobState, options?: Options<{ offset: number }>): Iterable<JobInfo<Value, Result, Progress>>;
  /** Returns the schedules that the group remembers, by id, even those that no node has open. */
  schedules(): readonly ScheduleInfo[];
  /** Like a plain `watch`, and marks the end of the initial jobs. Only that event has a `type`. */
  watch(options: WatchOptions<string> & SyncedOption): Subscription<JobChange<Value, Result, Progress> | Synced>;
  /**
   * Subscribes to changes of state and progress. A slow reader may get only the last change of a job, as with a map.
   */
  watch(options?: WatchOptions<string>): Subscription<JobChange<Value, Result, Progress>>;

  /**
   * Adds a job. Resolves when the job is stored, not when it has run. If a job with this `id` has not ended yet, no
   * other is added, and `isNew` is false.
   *
   * @example
   * await mails.add({ to: "ada@example.com" }, { id: "welcome-ada", delayMs: 60_000 });
   *
   * @throws `group-full`; the errors of `Group.execute`
   */
  add(value: In, options?: Deadline & JobOptions): Written<JobName & { readonly isNew: boolean }>;
  /**
   * Adds jobs in order and in batches, so the source may be endless. It is not atomic, and waits while there is no
   * room. The result is the number of new jobs. In an array, a job moves behind those that its `after` names, and an
   * error counts the applied jobs in that order.
   */
  addMany(
    jobs: Iterable<{ readonly value: In } & JobOptions> | AsyncIterable<{ readonly value: In } & JobOptions>,
    options?: Deadline,
  ): Written<number>;
  /**
   * Adds a job, or joins the one with this `id`, and resolves with its result. Waits forever without `timeoutMs`, for
   * example if the queue has no worker. A timeout or an abort ends the wait, but not the job.
   *
   * @throws `job-failed` if the job fails, is cancelled or is deleted; the errors of `add`
   * @throws `result-unavailable` if the group has lost its state, or this node was disconnected for ten minutes after
   * the job ended
   */
  run(value: In, options?: Deadline & Omit<JobOptions, "replace">): Promise<Result>;

  /**
   * Cancels a job, and aborts its handler on any node. The result is `false` if the job had ended or does not exist.
   */
  cancel(id: string, options?: Deadline): Written;
  /**
   * Restarts a failed or cancelled job at attempt 1, with its progress, even if a `Rejection` has ended it. Makes a
   * delayed job due now. The result is `false` for any other job. After `dependency-failed`, the job is blocked until
   * the jobs that did not succeed have run again, or are no longer kept.
   */
  retry(id: string, options?: Deadline): Written;
  /**
   * Deletes a job, and aborts its handler if it is running. Unlike `cancel`, it keeps no record of the job. The result
   * is `false` if the job does not exist.
   */
  delete(id: string, options?: Deadline): Written;
  /**
   * Deletes jobs in batches, and resolves with a plain count. Without options, it deletes all jobs, and resets
   * schedules and followed lists. With `olderThanMs`, it deletes only the jobs that ended at least that long ago, and
   * that no other job still needs for its `after`. If `state` names jobs that have not ended, their age counts from
   * when they were added. If a later batch fails, the error has the outcome `unknown`, and `details.applied` counts
   * the deleted jobs.
   */
  clear(options?: Deadline & Options<{ state: JobState; olderThanMs: number }>): Promise<number>;
  /**
   * Pauses the queue. Running jobs continue, but no worker on any node takes a new one. With `forMs`, the queue resumes
   * automatically after that time, unless it is already paused for longer. The result is whether it changed anything.
   */
  pause(options?: Deadline & Options<{ forMs: number }>): Written;
  /**
   * Lets all workers take jobs again, even before the `forMs` of `pause` has passed. The result is `false` if the queue
   * was not paused.
   */
  resume(options?: Deadline): Written;

  /**
   * Starts a worker that runs jobs on this node, by default one at a time, and returns immediately. A job can run more
   * than once, so make the handler idempotent, or write through `job.finish`. If the handler throws, any worker retries
   * the job. A `Rejection`, or a result that cannot be stored, fails it immediately.
   *
   * The worker's `close` waits for running jobs, so a handler must not await it.
   *
   * @example
   * const worker = mails.work((job) => sendMail(job.value), { concurrency: 10 });
   *
   * @throws `bad-option`
   */
  work(
    handler: (job: Job<Value, Result, Progress>) => Result | Promise<Result>,
    options?: WorkOptions<Value, Result>,
  ): Handle;

  /**
   * Adds a recurring job, for as long as such a handle is open on some node. The group takes each scheduled time once,
   * however many nodes call this. Missed times result in one job, and each job replaces the previous one.
   *
   * @example
   * mails.schedule("hourly-report", 3_600_000, { to: "ada@example.com" });
   *
   * @param next - an interval in milliseconds, counted from 1970, or a function such as
   * `(after) => cron.nextRun(after)`. It must not be random
   * @throws `bad-option`, `schema-rejected`, `not-encodable`
   */
  schedule(
    id: string,
    next: number | ((after: Date) => Date | null | undefined),
    value: In,
    options?: Pick<JobOptions, "key" | "priority" | "attempts" | "backoffMs">,
  ): Handle;
  /**
   * Removes a schedule, and closes its handles on all nodes. A job that it has already added stays. The result is
   * `false` if the group had no such schedule.
   *
   * Remove the `schedule` call from your code too, because a node that restarts, or catches up from a snapshot, creates
   * the schedule again. So does a later call of `schedule`.
   */
  unschedule(id: string, options?: Deadline): Written;

  /**
   * Turns each item that is appended to a list into one job, in order, as in a consumer group, while such a handle is
   * open on any node. From now on, the list keeps the items that this queue has not taken, even beyond `maxLength`. The
   * group remembers how far the queue has come. Items that `splice` inserts among those already taken do not become
   * jobs. If `where` or `key` throws, the item becomes a failed job.
   *
   * @param list - must be in the same group, and have the same `codec`
   * @param options.since - the position after which to start, which counts only the first time. Default: 0, which takes
   * all that the list holds
   * @throws `bad-option`
   */
  follow(
    // biome-ignore lint/suspicious/noExplicitAny: the list's input type does not matter
    list: ReplicatedList<Value, any>,
    options?: Options<{ since: number; where: (value: Value) => boolean; key: (value: Value) => string | undefined }>,
  ): Handle;
}
