import type { Job, WorkOptions } from "../collections/index.ts";
import { allowUnhandled, isRejection, MosaikError, mosaikError, type Timer, wrongCall } from "../env/index.ts";
import { untagged } from "../typed-json/index.ts";
import { check, DELAY_MS, synchronous } from "./checks.ts";
import type { ClientConnection } from "./connection.ts";
import { openDraft, withWrites } from "./draft.ts";
import { describeFailure } from "./job-failure.ts";
import { type WriteTarget, writeInOrder } from "./key-order.ts";
import { closedError, defined, encode, isTransient, leaseLost, mayDiffer } from "./protocol.ts";
import type { RemoteOn } from "./types.ts";
import { backOff, ignore, nowMs } from "./waits.ts";

/** For this long, a job whose writes do not fit is postponed instead of failed. */
const FULL_MS_MAX = 600_000;
const FULL_DELAY_MS = 5_000;
const FULL_JOBS_MAX = 16_384;

type AnyJob = Job<unknown, unknown>;
export type TakenJob = Pick<AnyJob, "id" | "token" | "idempotencyKey"> & { lease: string; isLastAttempt: boolean };

/** What an attempt needs of its worker. */
export interface WorkerParts {
  readonly connection: ClientConnection;
  readonly name: string;
  readonly options: WorkOptions;
  readonly leaseMs: number;
  readonly isHeld: boolean;
  readonly ended: AbortController;
  /** When each job first got `group-full`, by its `idempotencyKey`. */
  readonly fullSinceMs: Map<string, number>;
  /** Stops the worker, so that the group gives its jobs to others once the lease has expired. */
  end(failure: MosaikError): void;
}

/** The errors of `postpone`, with their delays. */
const postponed = new WeakMap<object, number>();

/** One attempt at a job, from `take` until the group has freed its slot. */
export class RemoteAttempt {
  /** Resolves when the handler has returned, or the worker no longer waits for it. */
  readonly returned: Promise<void>;
  readonly #worker: WorkerParts;
  readonly #lease: string;
  readonly #isLast: boolean;
  readonly #epoch: number;
  readonly #job: AnyJob & { progress: unknown };
  readonly #controller = new AbortController();
  #onReturned!: () => void;
  #hasReturned = false;
  /** Sends the outcome. It is set by the first event that ends the attempt. */
  #ending: (() => unknown) | undefined;
  /** The last `save` or `finish`. They are sent one after another. */
  #writes: Promise<unknown> | undefined;
  #saves = 0;
  #isFinishing = false;
  #timer: Timer | undefined;

  constructor(worker: WorkerParts, { lease, isLastAttempt, ...fields }: TakenJob) {
    this.#worker = worker;
    this.#lease = lease;
    this.#isLast = isLastAttempt;
    this.#epoch = worker.connection.session.epoch;
    this.returned = new Promise((resolve) => {
      this.#onReturned = resolve;
    });
    const isHeld = (): boolean => {
      if (!worker.isHeld) this.lose();
      return !this.#ending;
    };
    this.#job = {
      ...(fields as AnyJob),
      signal: this.#controller.signal,
      get isHeld() {
        return isHeld();
      },
      save: (progress, write) => this.#quietly(this.#write("save", write, progress).then(ignore), !write),
      finish: (write) => this.#quietly(this.#write("finish", write)),
      postpone(delayMs) {
        check("delayMs", delayMs, DELAY_MS);
        const error = new Error("the job was postponed: let the handler throw this error");
        postponed.set(error, delayMs);
        return error;
      },
    };
  }

  async run(handler: (job: AnyJob) => unknown): Promise<void> {
    if (this.#ending) return this.#onReturned();
    const { connection, options } = this.#worker;
    if (options.attemptTimeoutMs) {
      this.#timer = connection.env.after(options.attemptTimeoutMs, () => {
        const error = this.#jobFailed("timeout");
        this.#abort(error, () => this.#fail(error, { isTimeout: true }));
      });
    }
    let ending: () => unknown;
    try {
      const result = await handler(this.#job);
      ending = () => this.#complete(result);
    } catch (error) {
      ending = () => this.#fail(error);
    }
    this.#hasReturned = true;
    // A `finish` that the handler did not await still decides the outcome.
    await this.#writes;
    this.#ending ??= ending;
    this.#onReturned();
  }

  /** Resolves once the group has the outcome, or the worker has given up. Never rejects. */
  async report(): Promise<void> {
    await this.returned;
    this.#timer?.cancel();
    await this.#ending?.();
  }

  /** Aborts the attempt if the group has ended it. While a `finish` is in flight, its answer decides. */
  verify(running: ReadonlySet<string>): void {
    if (!running.has(this.#lease) && !this.#isFinishing) this.#cancel();
  }

  lose(): void {
    const error = leaseLost(this.#job.token);
    this.#abort(error, () => this.#fail(error));
  }

  handBack(reason = closedError()): void {
    this.#abort(reason, () => this.#free({ postpone: true }));
    this.#onReturned();
  }

  #cancel(): void {
    if (this.#job.isHeld) this.#abort(this.#jobFailed("cancelled"), () => this.#free({ postpone: true }));
  }

  /** The job keeps its slot until the handler returns, but for at most `leaseMs`. */
  #abort(reason: MosaikError, ending: () => unknown): void {
    if (this.#ending) return;
    this.#ending = ending;
    this.#timer?.cancel();
    this.#timer = this.#worker.connection.env.after(this.#worker.leaseMs, this.#onReturned);
    this.#controller.abort(reason);
  }

  #jobFailed(reason: string): MosaikError {
    const { id } = this.#job;
    const message = `job \`${id}\` failed (${reason})`;
    return mosaikError("job-failed", message, { details: { id, reason, message } });
  }

  /** Progress callbacks rarely await a `save`, and often fire once more at the end. */
  #quietly<T>(work: Promise<T>, isOptional?: boolean): Promise<T> {
    return allowUnhandled(work, undefined, () => isOptional || this.#hasReturned || !!this.#ending);
  }

  #checkOpen(isLate?: boolean): void {
    if (this.#job.isHeld && !isLate) return;
    throw this.#job.signal.reason ?? wrongCall("job", "this attempt has already ended");
  }

  async #write(
    method: "save" | "finish",
    write: ((on: RemoteOn) => unknown) | undefined,
    progress?: unknown,
  ): Promise<unknown> {
    const isFinish = method === "finish";
    this.#checkOpen(this.#hasReturned);
    if (write || isFinish) check("write", write, "function");
    const draft = openDraft(this.#worker.connection);
    const returned = synchronous("write", write?.(draft.on));
    const result = isFinish ? returned : progress;
    const call = this.#encode(method, { result });
    const text = withWrites(call, draft.end());
    const number = isFinish ? 0 : ++this.#saves;
    const send = async (): Promise<unknown> => {
      await this.#writes;
      this.#checkOpen();
      // A later `save` replaces this one.
      if (!write && number < this.#saves) return;
      this.#isFinishing = isFinish;
      try {
        await this.#send(text, this.#job.signal, draft.targets);
      } catch (error) {
        // The error may also be about a lock that fences one of the writes.
        if (MosaikError.is(error, "lease-lost") && !text.includes('"lease":{')) this.#cancel();
        this.#checkOpen();
        if (write && this.#hasReturned) this.#ending = () => this.#fail(error);
        throw error;
      } finally {
        this.#isFinishing = false;
      }
      if (isFinish) {
        this.#ending = ignore;
        this.#notify(this.#worker.options.onCompleted, result);
      } else this.#job.progress = untagged(JSON.parse(call)[3].result);
      return result;
    };
    const sending = send();
    this.#writes = sending.catch(ignore);
    return sending;
  }

  async #complete(result: unknown): Promise<void> {
    try {
      await this.#send(this.#encode("finish", { result }));
      this.#notify(this.#worker.options.onCompleted, result);
    } catch (error) {
      // A result that cannot be stored fails the job immediately.
      await this.#fail(error, MosaikError.is(error, "not-encodable", "too-large") ? { reason: "error" } : {});
    }
  }

  async #fail(error: unknown, more: { reason?: string; isTimeout?: true } = {}): Promise<void> {
    const { backoffMs, onFailed } = this.#worker.options;
    let delayMs = postponed.get(error as object) ?? this.#delayIfFull(error);
    if (delayMs !== undefined) return void (await this.#free({ postpone: true, delayMs }));
    const isLastAttempt = this.#isLast || isRejection(error) || "reason" in more;
    try {
      if (backoffMs !== undefined && !isLastAttempt) {
        const givenMs = typeof backoffMs === "function" ? backoffMs(this.#job.attempt, error, this.#job) : backoffMs;
        check("backoffMs", givenMs, DELAY_MS);
        delayMs = givenMs;
      }
    } catch (cause) {
      logCallbackError(cause);
    }
    const hasCounted = await this.#free({ ...describeFailure(error), delayMs, ...more });
    if (hasCounted || MosaikError.is(this.#job.signal.reason, "lease-lost"))
      this.#notify(onFailed, error, { isLastAttempt });
  }

  #delayIfFull(error: unknown): number | undefined {
    if (!MosaikError.is(error, "group-full")) return undefined;
    const { fullSinceMs, connection } = this.#worker;
    const atMs = nowMs(connection.env);
    const sinceMs = fullSinceMs.get(this.#job.idempotencyKey) ?? atMs;
    if (fullSinceMs.size >= FULL_JOBS_MAX) fullSinceMs.clear();
    fullSinceMs.set(this.#job.idempotencyKey, sinceMs);
    return atMs - sinceMs < FULL_MS_MAX ? FULL_DELAY_MS : undefined;
  }

  /** Frees the slot. @returns whether the attempt still counted */
  #free(options: object): Promise<unknown> {
    // If the details are rejected, the slot must not stay occupied.
    return this.#send(this.#encode("fail", defined(options)))
      .catch(() => this.#send(this.#encode("fail", {})))
      .catch((error) => {
        if (!isTransient(error)) this.#worker.end(error);
      });
  }

  #encode(method: string, options: object): string {
    return encode(this.#worker.name, method, this.#lease, options);
  }

  /** Waits through outages. @param jobSignal - set for the handler's own calls, which are not repeated if they may have applied */
  async #send(text: string, jobSignal?: AbortSignal, targets: readonly WriteTarget[] = []): Promise<unknown> {
    const { connection, ended } = this.#worker;
    const [signal, epoch] = [jobSignal ?? ended.signal, this.#epoch];
    for (let failures = 1; ; failures++) {
      try {
        return (await writeInOrder(connection, targets, text, { signal, epoch, timeoutMs: Infinity, isInternal: true }))
          .result;
      } catch (error) {
        const mayHaveApplied = jobSignal && (error as MosaikError).outcome === "unknown";
        if (!jobSignal && mayDiffer(error, failures)) connection.gateways.moveOn(connection.gateways.turn);
        else if (mayHaveApplied || !isTransient(error) || epoch !== connection.session.epoch) throw error;
      }
      await backOff(connection.env, failures, signal);
    }
  }

  #notify<Input extends unknown[]>(
    hook: ((job: AnyJob, ...input: Input) => unknown) | undefined,
    ...input: Input
  ): void {
    (async () => hook?.(this.#job, ...input))().catch(logCallbackError);
  }
}

function logCallbackError(error: unknown): void {
  console.error("mosaik: a callback of a worker has failed", error);
}
