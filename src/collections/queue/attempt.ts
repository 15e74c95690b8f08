import {
  allowUnhandled,
  backoffMs,
  checkSynchronous,
  isBranded,
  isRejection,
  MosaikError,
  mosaikError,
  type Timer,
  wrongCall,
} from "../../env/index.ts";
import type { Access } from "../member/access-types.ts";
import {
  type AttemptOutcome,
  CANCELLED,
  finishJob,
  JOB_BACKOFF,
  type JobName,
  type JobRecord,
  lossOf,
  type QueueCollection,
  queueIn,
  type SlotRecord,
  saveJob,
  type WriteAttempt,
} from "../state/queue/index.ts";
import { type On, transact } from "../transaction.ts";
import type { AttemptFailures } from "./attempt-failures.ts";
import { durationOf, type QueueParts, type WorkSettings } from "./options.ts";
import { jobFailed, resultOf, storedFailure, storedResult, TIMED_OUT } from "./outcome-codec.ts";
import type { Job } from "./types.ts";

const POSTPONED = Symbol.for("mosaik.postponed");

/** What an attempt needs from its worker. */
export interface AttemptOwner {
  readonly access: Access;
  readonly parts: QueueParts;
  readonly settings: WorkSettings;
  readonly attemptFailures: AttemptFailures;
  readonly handler: (job: Job<unknown, unknown>) => unknown;
  /** The worker's lease is certain to last. */
  isHeld(): boolean;
  /** The attempt no longer counts, but its handler is still running. @param outcome - undefined if the group knows it */
  onStopped(attempt: Attempt, outcome: AttemptOutcome | undefined): void;
  /** The handler has returned, or has ignored its signal for `leaseMs`. */
  onReleased(attempt: Attempt, outcome: AttemptOutcome | undefined): void;
}

/** One run of a handler. */
export class Attempt {
  readonly slot: SlotRecord;
  readonly record: JobRecord;
  readonly token: number;
  /** Encoded. */
  progress: string;
  /** Its outcome is still to be decided. */
  isOpen = true;
  isAborted = false;
  readonly #owner: AttemptOwner;
  /** Created on first use, because it costs more than the rest of an attempt. */
  #controller: AbortController | undefined;
  #timer: Timer | undefined;
  #isFinished = false;
  /** The handler was told that the job is not held, so it may have stopped halfway. */
  #wasDenied = false;
  #isReleased = false;
  /** Calls of `save` and `finish` in flight. */
  #writes: Set<Promise<unknown>> | undefined;
  #finishing = 0;
  /** Why the last `save` or `finish` did not fit. Any other `group-full` counts as a failure, or a job could repeat its side effects forever. */
  #noRoom: MosaikError | undefined;

  constructor(owner: AttemptOwner, slot: SlotRecord, record: JobRecord) {
    this.#owner = owner;
    this.slot = slot;
    this.record = record;
    this.progress = record.progress;
    this.token = owner.access.queues.o.tokenBase() + slot.token;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }
  get isHeld(): boolean {
    const isHeld = this.isOpen && this.#owner.isHeld();
    this.#wasDenied ||= !isHeld;
    return !this.#wasDenied;
  }

  async run(): Promise<void> {
    const { access, parts, settings, handler, attemptFailures } = this.#owner;
    attemptFailures.onStart(this.record);
    let value: unknown;
    try {
      value = parts.values.decode(this.record.value);
    } catch (error) {
      return this.#releaseSlot(this.#undecodableOutcome(error));
    }
    if (settings.attemptTimeoutMs !== undefined)
      this.#timer = access.env.after(settings.attemptTimeoutMs, () => this.#timeOut());
    try {
      const result = await handler(new RunningJob(this, value));
      // A `finish` that the handler did not await still decides the outcome.
      if (this.#writes !== undefined) await Promise.all(this.#writes);
      this.#abortIfDenied();
      this.#releaseSlot(this.isOpen ? this.#doneOutcome(result) : undefined);
    } catch (error) {
      if (this.#writes !== undefined) await Promise.allSettled(this.#writes);
      this.#abortIfDenied();
      this.#releaseSlot(this.isOpen ? this.#thrownOutcome(error) : undefined);
    }
  }

  /** Aborts the attempt if the group has ended it. While a `finish` is in flight, its answer decides. */
  verify(): void {
    if (!this.isOpen || this.#finishing > 0) return;
    const { id, worker, token, index } = this.slot;
    const queue = this.#queueState();
    if (queue?.entries.get(id)?.isRunningAs(token) === true) return;
    const hasSlot = queue?.slot(worker, token, index) !== undefined;
    this.abort(hasSlot ? jobFailed(this.#owner.parts.name, id, CANCELLED) : this.#leaseLostError(), undefined);
  }

  lose(): void {
    this.abort(this.#leaseLostError(), lossOf(this.record));
  }

  /** @param outcome - what the group is to record, unless the job has ended already */
  abort(reason: MosaikError, outcome: AttemptOutcome | undefined): void {
    if (this.isAborted || this.#isReleased) return;
    this.isAborted = true;
    const { access, settings } = this.#owner;
    this.#timer?.cancel();
    this.#timer = access.env.after(settings.leaseMs, () => this.#releaseSlot(undefined));
    this.#markStopped(outcome);
    this.#controller ??= new AbortController();
    this.#controller.abort(reason);
  }

  /** Called when the worker has ended, so that no timer is left. */
  forget(): void {
    this.#isReleased = true;
    this.#timer?.cancel();
  }

  save(progress: unknown, write: (on: On) => unknown = () => {}): Promise<void> {
    return this.#trackWrite(async () => {
      const text = storedResult("progress", progress);
      await this.#runJobTransaction("save", write, () =>
        saveJob(this.#owner.parts.name, this.slot.id, this.slot.token, text),
      );
      this.progress = text;
    });
  }

  finish(write: (on: On) => unknown): Promise<unknown> {
    const { parts } = this.#owner;
    const { id, token } = this.slot;
    return this.#trackWrite(async () => {
      const result = await this.#runJobTransaction("finish", write, (value) =>
        finishJob(parts.name, id, token, storedResult("result", value)),
      );
      this.#isFinished = true;
      this.#owner.access.queues.countAttempt(parts.name, "done");
      this.#markStopped(undefined);
      return result;
    });
  }

  #trackWrite<T>(work: () => Promise<T>): Promise<T> {
    const writing = work();
    const writes = (this.#writes ??= new Set()).add(writing);
    const forget = (): boolean => writes.delete(writing);
    writing.then(forget, forget);
    return allowUnhandled(writing, this.signal);
  }

  async #runJobTransaction(
    method: "save" | "finish",
    write: (on: On) => unknown,
    operationOf: (result: unknown) => WriteAttempt,
  ): Promise<unknown> {
    const { access, parts } = this.#owner;
    const { signal } = this;
    checkSynchronous("write", write);
    access.assertAlone(method);
    if (this.#isFinished || (this.#isReleased && !signal.aborted))
      throw wrongCall(method, "this attempt has already ended");
    this.#abortIfDenied();
    signal.throwIfAborted();
    const { id, token } = this.slot;
    const note = { type: "lease", collection: parts.name, key: id, position: this.token, number: token } as const;
    const isFinish = Number(method === "finish");
    this.#finishing += isFinish;
    try {
      const options = { signal, timeoutMs: Number.POSITIVE_INFINITY };
      const ifHeld = (result: unknown): WriteAttempt => {
        // `write` may have read `isHeld` too.
        if (this.#wasDenied) throw this.#leaseLostError();
        return operationOf(result);
      };
      const { result } = await transact(access, write as (on: On) => undefined, options, {
        precondition: note,
        operationOf: ifHeld,
      });
      this.#finishing -= isFinish;
      return result;
    } catch (error) {
      this.#finishing -= isFinish;
      const job = this.#jobIfStillHeld();
      if (isFinish && job?.state === "done" && MosaikError.is(error, "outcome-unknown", "result-unavailable"))
        return resultOf(job.result);
      if (MosaikError.is(error, "group-full")) this.#noRoom = error;
      // A member that ends fails its commands before it ends its workers.
      const failure = access.queues.o.failure();
      if (failure !== undefined) this.abort(failure, undefined);
      this.verify();
      this.#abortIfDenied();
      throw signal.aborted ? signal.reason : error;
    }
  }

  #abortIfDenied(): void {
    if (this.#wasDenied && this.isOpen) this.lose();
  }

  #queueState(): QueueCollection | undefined {
    const state = this.#owner.access.queues.o.state();
    return state && queueIn(state, this.#owner.parts.name);
  }

  #jobIfStillHeld(): JobRecord | undefined {
    const job = this.#queueState()?.entries.get(this.slot.id);
    return job?.attempt?.token === this.slot.token ? job : undefined;
  }

  #markStopped(outcome: AttemptOutcome | undefined): void {
    if (!this.isOpen) return;
    this.#owner.onStopped(this, outcome);
    this.isOpen = false;
  }

  #releaseSlot(outcome: AttemptOutcome | undefined): void {
    if (this.#isReleased) return;
    this.forget();
    this.#owner.onReleased(this, outcome);
    this.isOpen = false;
  }

  #timeOut(): void {
    const error = jobFailed(this.#owner.parts.name, this.slot.id, TIMED_OUT);
    this.abort(error, this.isOpen ? { ...this.#failedOutcome(error, false), failure: TIMED_OUT } : undefined);
  }

  #doneOutcome(result: unknown): AttemptOutcome {
    try {
      return { type: "done", result: storedResult("result", result) };
    } catch (error) {
      return this.#failedOutcome(error, true, "the handler's result cannot be stored: ");
    }
  }

  /** During a deploy, a newer process may have added the job, and a newer worker can run it. */
  #undecodableOutcome(cause: unknown): AttemptOutcome {
    const { attemptFailures, parts } = this.#owner;
    const delayMs = attemptFailures.undecodable.nextDelayMs(this.record, this.#queueState());
    if (delayMs === undefined) return this.#failedOutcome(cause, false, "the job's value cannot be decoded: ");
    const message = "a job was postponed, because this worker cannot decode its value: check the queue's `codec`";
    attemptFailures.warn({ queue: parts.name, id: this.record.id, cause }, message);
    return { type: "postponed", delayMs };
  }

  #thrownOutcome(error: unknown): AttemptOutcome {
    try {
      if (isBranded(error, POSTPONED)) return { type: "postponed", delayMs: Reflect.get(error as object, "delayMs") };
      const { attemptFailures, parts } = this.#owner;
      const hasNoRoom = this.#noRoom !== undefined && error === this.#noRoom;
      const delayMs = hasNoRoom ? attemptFailures.noRoom.nextDelayMs(this.record, this.#queueState()) : undefined;
      if (delayMs === undefined) return this.#failedOutcome(error, isRejection(error));
      attemptFailures.warn({ queue: parts.name, cause: error }, "a job was postponed, because its writes do not fit");
      return { type: "postponed", delayMs };
    } catch {
      // A revoked proxy, for example, cannot be examined.
      return this.#failedOutcome(undefined, false);
    }
  }

  #failedOutcome(error: unknown, isFinal: boolean, prefix?: string): AttemptOutcome & { readonly type: "failed" } {
    const { parts, settings } = this.#owner;
    const { id, attempts } = this.record;
    const isLast = isFinal || attempts >= settings.attempts;
    const fields = { queue: parts.name, id, attempt: attempts, cause: error };
    this.#owner.attemptFailures.warn(fields, isLast ? "a job has failed" : "a job has failed, and will be retried");
    return {
      type: "failed",
      failure: storedFailure(error, prefix),
      delayMs: isLast ? 0 : this.#backoffMs(error),
      isFinal,
    };
  }

  #backoffMs(error: unknown): number {
    const { access, parts, settings } = this.#owner;
    const given = settings.backoffMs;
    if (typeof given === "number") return given;
    try {
      if (given !== undefined) return durationOf("backoffMs", given(this.record.attempts, error));
    } catch (cause) {
      access.queues.o.logger.warn({ queue: parts.name, cause }, "`backoffMs` has failed, so the default is used");
    }
    return backoffMs(this.record.attempts, JOB_BACKOFF, access.env.random);
  }

  #leaseLostError(): MosaikError {
    const { parts, settings } = this.#owner;
    const text = `a worker of \`${parts.name}\` has lost its job: the group has restarted, or this process could not confirm a renewal in time (\`leaseMs\` is ${settings.leaseMs})`;
    return mosaikError("lease-lost", text, { details: { token: this.token } });
  }
}

/** What the handler gets. Its methods are getters, so that they work after destructuring. */
class RunningJob implements Job<unknown, unknown> {
  readonly id: string;
  readonly value: unknown;
  readonly key: string | undefined;
  readonly attempt: number;
  readonly dueAtMs: number;
  readonly token: number;
  readonly #attempt: Attempt;

  constructor(attempt: Attempt, value: unknown) {
    const { record } = attempt;
    this.#attempt = attempt;
    this.id = record.id;
    this.value = value;
    this.key = record.lane;
    this.attempt = record.attempts;
    this.dueAtMs = record.dueAtMs;
    this.token = attempt.token;
  }

  get signal(): AbortSignal {
    return this.#attempt.signal;
  }
  get isHeld(): boolean {
    return this.#attempt.isHeld;
  }
  get after(): readonly JobName[] {
    return this.#attempt.record.after.map(({ queue, id }) => ({ queue, id }));
  }
  get progress(): unknown {
    return resultOf(this.#attempt.progress);
  }
  get save(): Job<unknown, unknown>["save"] {
    return (progress, write) => this.#attempt.save(progress, write);
  }
  get finish(): Job<unknown, unknown>["finish"] {
    return (write) => this.#attempt.finish(write);
  }
  get postpone(): Job<unknown, unknown>["postpone"] {
    return postpone;
  }
}

function postpone(givenMs: number): Error {
  const delayMs = durationOf("delayMs", givenMs);
  const error = new Error(`the job was postponed by ${delayMs} ms: let the handler throw this error`);
  return Object.defineProperties(error, { [POSTPONED]: { value: true }, delayMs: { value: delayMs } });
}
