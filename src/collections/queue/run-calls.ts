import {
  DEADLOCK,
  LIMITS,
  MosaikError,
  mosaikError,
  recognizeAcrossCopies,
  type Timer,
  watchForDeadlock,
  whenAborted,
} from "../../env/index.ts";
import type { Positioned } from "../../groups/index.ts";
import { piecesOf } from "../member/command-batches.ts";
import type { ItemChange } from "../state/index.ts";
import { type EndWait, endWait, type QueueRecord, queueIn, type WaiterRecord } from "../state/queue/index.ts";
import { jobFailed, resultOf } from "./outcome-codec.ts";
import { QueueTask } from "./task.ts";
import type { QueueTaskHost } from "./task-host.ts";
import { QueueWorker } from "./worker.ts";

interface WaitingCall {
  readonly id: string;
  readonly caller: string;
  /** The position of its `add`. Undefined until that has an answer. */
  position: number | undefined;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Delivers the outcomes of jobs to this process's `run` calls on one queue. The job may run on any node, and may be
 * deleted before this member sees it end, so watching the job is not enough.
 *
 * The command that adds the job also adds a waiter record. The group keeps the outcome there until this task confirms
 * it with `endWait`, or for ten minutes. If the record is gone, the call rejects instead of waiting forever.
 *
 * For example, a job completes while this member is disconnected, and the member catches up from a snapshot. It never
 * sees the change, but `onReplaced` finds the result in the waiter record.
 */
export class QueueRunCalls extends QueueTask {
  readonly interest = "queue";
  protected readonly role = "caller";
  readonly #calls = new Map<string, WaitingCall>();
  readonly #ends: EndWait[] = [];
  /** Counts the changes of running jobs. */
  #progress = 0;

  /** @throws `closed` */
  static of(host: QueueTaskHost, queue: string): QueueRunCalls {
    for (const task of host.tasksOf(queue)) if (task instanceof QueueRunCalls) return task;
    const runs = new QueueRunCalls(host, queue);
    host.add(runs, false);
    return runs;
  }

  /** @param add - adds the job for this caller */
  async wait(
    id: string,
    signal: AbortSignal | undefined,
    add: (caller: string) => Promise<Positioned<unknown>>,
  ): Promise<unknown> {
    const caller = this.host.newId();
    let stopListening: (() => void) | undefined;
    const watches = this.#watchForDeadlocks(id);
    let adding: Promise<void> | undefined;
    try {
      return await new Promise((resolve, reject) => {
        const call: WaitingCall = { id, caller, position: undefined, resolve, reject };
        this.#calls.set(caller, call);
        const listen = (): void => {
          if (signal?.aborted === true) reject(signal.reason);
          else if (this.#calls.has(caller)) stopListening = whenAborted(signal, reject);
        };
        adding = add(caller).then(
          ({ position }) => {
            call.position = position;
            listen();
            this.#checkForOutcome(call);
          },
          (error: unknown) => {
            if (!MosaikError.is(error, "outcome-unknown")) return reject(error);
            listen();
            return this.#resolveUnknownAdd(call, error);
          },
        );
      });
    } finally {
      stopListening?.();
      for (const watch of watches) watch.cancel();
      this.#calls.delete(caller);
      // The group expires unconfirmed outcomes, so it is safe to skip a confirmation when too many are queued.
      if (adding !== undefined && this.#ends.length < LIMITS.runEndsMax)
        this.#ends.push(endWait(this.queue, id, caller));
      this.host.wake(this);
    }
  }

  override onChange({ before, after }: ItemChange): void {
    const [former, record] = [before, after] as (QueueRecord | undefined)[];
    if (former?.type === "job" && former.state === "running") this.#progress++;
    if (record?.type === "waiter") this.#settleCall(record);
  }

  override onReplaced(): void {
    for (const call of this.#calls.values()) this.#checkForOutcome(call);
  }

  override onHistoryEnded(): void {
    // The next history may count its positions from 1.
    for (const call of this.#calls.values()) call.position &&= 0;
  }

  /** Keeps running during a graceful shutdown, because a handler that is finishing may be awaiting `run`. */
  override async drain(): Promise<void> {}

  override end(failure?: MosaikError): void {
    if (this.isEnded) return;
    super.end(failure);
    // Otherwise the outcomes would take memory for ten minutes.
    const ends = [
      ...this.#ends,
      ...Array.from(this.#calls.values(), ({ id, caller }) => endWait(this.queue, id, caller)),
    ];
    if (failure === undefined && this.host.options.version() >= 2)
      for (const piece of piecesOf(ends)) this.send(piece).catch(() => {});
    const text = "the group was closed on this node while `run` was waiting. The job is not cancelled";
    for (const { reject } of this.#calls.values())
      reject(
        failure === undefined || failure.code === "closed"
          ? mosaikError("closed", text, { outcome: "unknown" })
          : failure,
      );
  }

  protected step(): Promise<unknown> | undefined {
    if (this.#ends.length === 0) return this.#calls.size === 0 ? void this.end() : undefined;
    const piece = piecesOf(this.#ends).next().value ?? [];
    return this.send(piece).then(() => this.#ends.splice(0, piece.length));
  }

  /** The caller may be a handler that is running now, and that has the slot or the key that the job needs. */
  #watchForDeadlocks(id: string): Timer[] {
    const workers = [...this.host.tasksOf(this.queue)].filter((task) => task instanceof QueueWorker);
    return workers.map((worker) => {
      const { started } = worker;
      const blocker = (): unknown => {
        const state = this.host.options.state();
        const queue = state && queueIn(state, this.queue);
        const job = queue?.entries.get(id);
        if (queue?.isPaused !== false || job?.state !== "waiting") return undefined;
        const lacking = worker.blocks(job, queue, started);
        return lacking === "slot" ? this.#progress : lacking;
      };
      const report = (): void => this.warnings.warn({ queue: this.queue, id }, DEADLOCK.run(this.queue));
      return watchForDeadlock(this.host.options.env, blocker, report);
    });
  }

  /**
   * Finds out whether an `add` with an unknown outcome was applied. Once a later no-op command has returned, the state
   * shows it.
   */
  async #resolveUnknownAdd(call: WaitingCall, unknown: MosaikError): Promise<void> {
    try {
      await this.send([endWait(this.queue, call.id, "")], Number.POSITIVE_INFINITY);
    } catch {
      return call.reject(unknown);
    }
    const state = this.host.options.state();
    if (state === undefined || queueIn(state, this.queue)?.waiter(call.id, call.caller) === undefined)
      return call.reject(unknown);
    call.position = state.position;
    this.#checkForOutcome(call);
  }

  #checkForOutcome({ id, caller, position, reject }: WaitingCall): void {
    const state = this.host.options.state();
    const waiter = state && queueIn(state, this.queue)?.waiter(id, caller);
    if (waiter !== undefined) return this.#settleCall(waiter);
    if (position === undefined || state === undefined || state.position < position) return;
    const text = `the outcome of job \`${id}\` of \`${this.queue}\` is unknown: the group has lost its state, or this node was disconnected for ten minutes after the job ended`;
    reject(mosaikError("result-unavailable", text, { outcome: "unknown", details: { position } }));
  }

  #settleCall({ id, caller, dueMs, result, failure }: WaiterRecord): void {
    const call = dueMs === 0 ? undefined : this.#calls.get(caller);
    try {
      if (failure === undefined) call?.resolve(resultOf(result));
      else call?.reject(jobFailed(this.queue, id, failure));
    } catch (error) {
      call?.reject(error);
    }
  }
}
recognizeAcrossCopies("QueueRunCalls", QueueRunCalls);
