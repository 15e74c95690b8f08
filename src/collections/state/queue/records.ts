import type { PeerId } from "../../../identity/index.ts";
import type { Rate, RateWindow } from "./rate-limit.ts";

// What a queue stores. Every record is immutable, and a change replaces it. Times are by the wall clock, unless they
// say otherwise.

/**
 * `delayed` jobs are not due yet, or wait for their next attempt. `blocked` jobs wait for `after`. The last three
 * states mean that the job has ended.
 */
export type JobState = "waiting" | "delayed" | "blocked" | "running" | "done" | "failed" | "cancelled";

/** The index is part of the storage format. */
export const JOB_STATES = ["waiting", "delayed", "blocked", "running", "done", "failed", "cancelled"] as const;

/** Identifies a job within a group. */
export type JobName = { readonly queue: string; readonly id: string };

export const NO_JOBS: readonly JobName[] = [];

/** What few jobs have, so the others do not pay for it. Since version 3. */
export interface JobExtras {
  /** 0: as many as the worker allows. */
  readonly attempts: number;
  /** Undefined: the worker decides. */
  readonly backoffMs: number | undefined;
  /** Both are empty if there is none. */
  readonly traceparent: string;
  readonly tracestate: string;
  /** Only a job from an outbox stores its key. Since version 5. */
  readonly idempotencyKey?: string | undefined;
  /** Since version 6. */
  readonly runAfterFailure?: true;
}

export const IDEMPOTENCY_KEY_LENGTH = 32;

export const NO_EXTRAS: JobExtras = { attempts: 0, backoffMs: undefined, traceparent: "", tracestate: "" };

/** What `add` says about a job. */
export interface JobSpec {
  readonly id: string;
  readonly value: string;
  /** The job's `key`. Inside the library it is called a lane, because the key of an item is its id. */
  readonly lane: string | undefined;
  readonly priority: number;
  /** 0: now. */
  readonly dueAtMs: number;
  readonly after: readonly JobName[];
  readonly extras?: JobExtras | undefined;
}

export interface StoredFailure {
  /** Cut to a length that needs no room. */
  readonly reason: string;
  /** The encoded `JobFailure`. Empty if there is nothing more to say, or no room for it. */
  readonly detail: string;
}

export interface StoredAttempt {
  /** The position at which the job was taken. */
  readonly token: number;
  readonly worker: number;
  readonly peer: PeerId;
  readonly startedAtMs: number;
}

/** The `retryOrder` of a delayed job that lets the later jobs with its key pass. Since version 6. */
export const NO_PLACE = 0;

/** A job that is still being built. It is a class, because a spread would triple its memory. */
export class JobDraft implements JobSpec {
  id: string;
  value: string;
  lane: string | undefined;
  priority: number;
  dueAtMs: number;
  after: readonly JobName[];
  state: JobState;
  /**
   * Unique in the queue. It is assigned when the job is added, becomes due, or ends. A job that holds its place keeps it
   * while it is retried.
   */
  order: number;
  position: number;
  /**
   * The position of the command that added it, which distinguishes it from other jobs with its id. 0 if it was added
   * before version 3.
   */
  serial: number;
  addedAtMs: number;
  /** When a delayed job becomes due, or an ended one is dropped. */
  wakeAtMs: number;
  /** The jobs of `after` that have not ended. */
  blockers: number;
  attempts: number;
  /** The current or last attempt. */
  attempt: StoredAttempt | undefined;
  progress: string;
  failure: StoredFailure | undefined;
  result: string;
  endedAtMs: number | undefined;
  /** The replacement that starts after the running attempt. */
  next: JobSpec | undefined;
  /** Only declared, so that a job without it has no slot for it. */
  declare extras?: JobExtras | undefined;
  /**
   * For a job with a key that was retried or postponed: its place among the jobs without a key, from when it became due
   * again. Since version 3.
   */
  declare retryOrder?: number;
  /**
   * The indexes in `after` of the jobs that did not succeed, even if they are gone. Never empty. An ended job keeps them
   * only if they have failed it. Since version 6.
   */
  declare failedAfter?: readonly number[];

  constructor(from: JobSpec & Partial<JobRecord>) {
    this.id = from.id;
    this.value = from.value;
    this.lane = from.lane;
    this.priority = from.priority;
    this.dueAtMs = from.dueAtMs;
    this.after = from.after;
    this.state = from.state ?? "waiting";
    this.order = from.order ?? 0;
    this.position = from.position ?? 0;
    this.serial = from.serial ?? 0;
    this.addedAtMs = from.addedAtMs ?? 0;
    this.wakeAtMs = from.wakeAtMs ?? 0;
    this.blockers = from.blockers ?? 0;
    this.attempts = from.attempts ?? 0;
    this.attempt = from.attempt;
    this.progress = from.progress ?? "";
    this.failure = from.failure;
    this.result = from.result ?? "";
    this.endedAtMs = from.endedAtMs;
    this.next = from.next;
    if (from.extras !== undefined) this.extras = from.extras;
    if (from.retryOrder !== undefined) this.retryOrder = from.retryOrder;
    if (from.failedAfter !== undefined) this.failedAfter = from.failedAfter;
  }

  get type(): "job" {
    return "job";
  }
  get key(): string {
    return this.id;
  }
  get hasEnded(): boolean {
    return this.endedAtMs !== undefined;
  }
  /** The order in which it last became due. */
  get dueOrder(): number {
    return this.retryOrder ?? this.order;
  }
  /** Later jobs with its key must wait for it. */
  get holdsPlace(): boolean {
    if (this.lane === undefined) return this.state === "waiting";
    if (this.state === "delayed") return this.attempt !== undefined && this.retryOrder !== NO_PLACE;
    return this.state === "waiting";
  }

  isRunningAs(token: number): boolean {
    return this.state === "running" && this.attempt?.token === token;
  }
}

export type JobRecord = Readonly<JobDraft>;

/**
 * The scheduling state of one `key`. Its times are the group's.
 *
 * Ready lanes take turns, by priority. A lane does not know the limits, because they arrive with each worker. It stays
 * ready until a worker finds it at its limit, and a worker with looser limits wakes it again (`LaneReview`).
 */
export interface LaneRecord {
  readonly type: "lane";
  readonly key: string;
  /** The lane's jobs that have not ended. */
  readonly open: number;
  /** The lane's slots. */
  readonly running: number;
  /** The priority of the lane's first job. */
  readonly priority: number;
  /** The lane's turn among the other lanes and the jobs without a key. 0 while it has no job that can start. */
  readonly order: number;
  /**
   * The lane takes no turns until the older jobs without a key have started, and `order` is the `dueOrder` of its first
   * job. Since version 3.
   */
  readonly isParked: boolean;
  /** The lane has reached its limit of running jobs. */
  readonly isFull: boolean;
  /** The lane has used up its rate until this time. Otherwise 0. */
  readonly restsUntilMs: number;
  readonly starts: RateWindow;
}

/** A limit for the whole queue, or for each key. */
export interface StoredLimit {
  /** 0: no limit. */
  readonly running: number;
  readonly rate: Rate | undefined;
}

/** How many ended jobs are kept at most. `done` includes cancelled ones. */
export type KeepCounts = Readonly<{ done: number; failed: number }>;

/** How long ended jobs are kept. */
export interface Retention {
  readonly keepDoneMs: number;
  readonly keepFailedMs: number;
  /** Since version 3. */
  readonly keepCounts?: KeepCounts | undefined;
  /** The queue's own memory limit. 0: none. */
  readonly bytesMax: number;
}

/** What a worker says about itself, and about the queue as it has defined it. */
export interface Registration extends Retention {
  /** Random. */
  readonly id: number;
  readonly peer: PeerId;
  readonly leaseMs: number;
  readonly concurrency: number;
  readonly attempts: number;
  readonly limit: StoredLimit;
  readonly limitPerKey: StoredLimit;
}

export interface WorkerRecord {
  readonly type: "worker";
  readonly enlistment: Registration;
  /** The worker's slots. */
  readonly running: number;
  /** How many slots it wants at most. 0 while it closes. */
  readonly slotsMax: number;
  /** The group's time of its last command. */
  readonly heardMs: number;
  /** The position at which it last took a job. */
  readonly tookAt: number;
}

/** A handler that is running. It counts toward the limits even after its job was cancelled or has timed out. */
export interface SlotRecord {
  readonly type: "slot";
  readonly worker: number;
  readonly token: number;
  /** The slot's place among the slots with this token. */
  readonly index: number;
  readonly id: string;
  readonly lane: string | undefined;
}

/**
 * A call of `run`. It keeps the outcome for its caller, whatever happens to the job afterwards.
 *
 * It lasts until the caller confirms the outcome, or for ten minutes.
 */
export interface WaiterRecord {
  readonly type: "waiter";
  readonly id: string;
  readonly caller: string;
  /** The group's time at which the outcome is dropped. 0 while the job has not ended. */
  readonly dueMs: number;
  readonly result: string;
  readonly failure: StoredFailure | undefined;
}

/**
 * The job `child` names the job `id` in its `after`. The record is in the queue of `id`, and keeps that job until
 * `child` has ended. Since version 6, a failed `child` may still keep the jobs that are done.
 */
export interface EdgeRecord {
  readonly type: "edge";
  readonly id: string;
  readonly child: JobName;
  /** The child is still waiting for it. */
  readonly isOpen: boolean;
  /**
   * The job has failed `child`, which only needs to know whether a retry succeeds. Such an edge does not keep the job.
   * Since version 6.
   */
  readonly isWeak: boolean;
}

/** How far a schedule has come, or which list the queue follows. The list itself knows how far. */
export interface MarkRecord {
  readonly type: "mark";
  readonly isList: boolean;
  readonly name: string;
  /** The last time of the schedule that was taken. */
  readonly timeMs: number;
  /** When the rule that took that time, or a rule that was opened later, is due next. Since version 7. */
  readonly nextMs?: number;
  /** The member that last moved the mark. It goes first the next time. */
  readonly owner: number;
}

export type QueueRecord = JobRecord | LaneRecord | WorkerRecord | SlotRecord | WaiterRecord | EdgeRecord | MarkRecord;

/** The rest of a queue's state. */
export interface QueueFacts {
  readonly type: "facts";
  readonly isPaused: boolean;
  /** The group's time at which the pause ends. 0: only `resume` ends it. Since version 3. */
  readonly pausedUntilMs: number;
  readonly lastOrder: number;
  readonly starts: RateWindow;
}
