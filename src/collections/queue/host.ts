import {
  atEndOfTurn,
  type Env,
  LIMITS,
  type Logger,
  type MosaikError,
  mosaikError,
  tryWithin,
} from "../../env/index.ts";
import type { Deadline } from "../../groups/index.ts";
import type { PeerId } from "../../identity/index.ts";
import { type CollectionsState, type ItemChange, KIND, type Operation, type WriteAnswer } from "../state/index.ts";

/** How long a close waits for running jobs. */
const DRAIN_MS = 5_000;

export interface QueueHostOptions {
  readonly env: Env;
  readonly logger: Logger;
  readonly peer: PeerId;
  /** No other process uses the group, so workers need not renew their leases. That keeps unit tests fast that skip days. */
  readonly isSoleProcess: boolean;
  readonly send: (operations: readonly Operation[], options: Deadline) => Promise<WriteAnswer>;
  /** The state that this member has applied. Undefined before it was online. */
  readonly state: () => CollectionsState | undefined;
  /** This member is online, and `state` is its replica. */
  readonly isCurrent: () => boolean;
  /** Why this member can no longer send anything. */
  readonly failure: () => MosaikError | undefined;
  readonly version: () => number;
  /** The group's time, as this member estimates it. */
  readonly timeMs: () => number;
  /** What is added to a position to make a fencing token. */
  readonly tokenBase: () => number;
  /** Makes the state keep its changes for `tell`. */
  readonly onWatch: () => void;
}

/** A worker, a schedule, a follower, or the waiting calls of `run`. */
export interface HostedTask {
  readonly queue: string;
  /** Called at the end of each turn in which something has changed. */
  run(): void;
  onChange(change: ItemChange): void;
  /** The state was replaced, so changes may have been missed. */
  onReplaced(): void;
  onHistoryEnded(): void;
  /** Stops taking on work, and finishes what it has. @param signal - aborts when the time is up */
  drain(signal: AbortSignal): Promise<void>;
  /** Stops immediately. */
  end(failure?: MosaikError): void;
}

/** Runs the tasks of one member's job queues. */
export class QueueHost {
  readonly o: QueueHostOptions;
  /** How this node's attempts have ended, by queue. Queues beyond the limit share the empty name. */
  readonly attempts = new Map<string, { done: number; failed: number }>();
  readonly #tasks = new Map<string, Set<HostedTask>>();
  #idPrefix: string | undefined;
  #ids = 0;
  #owner: number | undefined;
  #isPlanned = false;
  #hasLoggedVersion = false;
  #draining: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: QueueHostOptions) {
    this.o = options;
  }

  get hasTasks(): boolean {
    return this.#tasks.size > 0;
  }

  /** The state, while tasks may act on it. */
  get serving(): CollectionsState | undefined {
    if (!this.o.isCurrent()) return undefined;
    if (this.o.version() >= 2) return this.o.state();
    if (!this.#hasLoggedVersion && (this.o.state()?.position ?? 0) > 0) {
      this.#hasLoggedVersion = true;
      this.o.logger.warn({ queues: [...this.#tasks.keys()] }, `job queues are waiting: ${NEEDS_VERSION_2}`);
    }
    return undefined;
  }

  countAttempt(queue: string, result: "done" | "failed"): void {
    const name = this.attempts.size < LIMITS.queuesInMetricsMax || this.attempts.has(queue) ? queue : "";
    const counts = this.attempts.get(name);
    if (counts === undefined) this.attempts.set(name, { done: 0, failed: 0, [result]: 1 });
    else counts[result]++;
  }

  /** An id that no process has used before. */
  newId(): string {
    this.#idPrefix ??= Buffer.from(this.o.env.random.bytes(8)).readBigUInt64BE().toString(36);
    return `${this.#idPrefix}-${(++this.#ids).toString(36)}`;
  }

  /** Identifies this member as the one that last moved a schedule or a follower. */
  get owner(): number {
    this.#owner ??= this.newNumber();
    return this.#owner;
  }

  /** Identifies a worker in the group. */
  newNumber(): number {
    return 1 + Buffer.from(this.o.env.random.bytes(6)).readUIntBE(0, 6);
  }

  /** @param isHandle - false for a task that serves running jobs, and so may start while they drain @throws `closed` */
  add(task: HostedTask, isHandle: boolean): void {
    if (this.#isClosed || (isHandle && this.#draining !== undefined))
      throw mosaikError("closed", "the group is closed");
    this.#tasks.set(task.queue, (this.#tasks.get(task.queue) ?? new Set()).add(task));
    this.o.onWatch();
    this.look();
  }

  remove(task: HostedTask): void {
    const tasks = this.#tasks.get(task.queue);
    if (tasks?.delete(task) === true && tasks.size === 0) this.#tasks.delete(task.queue);
  }

  tasksOf(queue: string): Iterable<HostedTask> {
    return this.#tasks.get(queue) ?? [];
  }

  /** Runs all tasks at the end of this turn, so that each sends one command for all that has happened. */
  look(): void {
    if (this.#isPlanned || this.#tasks.size === 0) return;
    this.#isPlanned = true;
    atEndOfTurn(() => {
      this.#isPlanned = false;
      for (const task of this.#all()) task.run();
    });
  }

  tell(changes: readonly ItemChange[]): void {
    if (this.#tasks.size === 0) return;
    for (const change of changes) {
      if (change.kind === KIND.queue) for (const task of this.tasksOf(change.collection)) task.onChange(change);
    }
  }

  onReplaced(): void {
    for (const task of this.#all()) task.onReplaced();
  }

  onHistoryEnded(): void {
    for (const task of this.#all()) task.onHistoryEnded();
  }

  /** Closes all handles. Jobs get five seconds to finish, and may still use the group. */
  drain(): Promise<void> {
    this.#draining ??= this.#drain().finally(() => {
      this.#draining = undefined;
    });
    return this.#draining;
  }

  close(): void {
    this.#isClosed = true;
    for (const task of this.#all()) task.end(this.o.failure());
  }

  async #drain(): Promise<void> {
    if (this.o.failure() !== undefined) return;
    await tryWithin(this.o.env, { timeoutMs: DRAIN_MS }, (signal) =>
      Promise.all(this.#all().map((task) => task.drain(signal))),
    );
  }

  #all(): readonly HostedTask[] {
    return [...this.#tasks.values()].flatMap((tasks) => [...tasks]);
  }
}

export const NEEDS_VERSION_2 =
  "this group is still at version 1 of collections, which has none. Upgrade all members to mosaik 0.3.0, and wait ten minutes";
