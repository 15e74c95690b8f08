import {
  backoffMs,
  checkWait,
  closeTimeoutOf,
  type Deadline,
  deferred,
  type Handle,
  limitWait,
  MosaikError,
  mosaikError,
  showAs,
  type Timer,
} from "../../env/index.ts";
import { TurnYield } from "../member/turn-yield.ts";
import {
  assertKind,
  type CollectionsState,
  type ItemChange,
  KIND,
  type Operation,
  type WriteAnswer,
} from "../state/index.ts";
import type { HostedTask, QueueTaskHost } from "./task-host.ts";
import { Warnings } from "./warnings.ts";

const RETRY_MS = { firstMs: 50, maxMs: 1_000 };
const COMMAND_TIMEOUT_MS = 10_000;
/** How long a task waits for the preferred node to act before it acts itself. */
export const GRACE_MS = 50;
/** A longer wait is checked again after this time, because the wall clock may jump. */
const WAIT_MS_MAX = 60_000;

/**
 * The loop behind workers, schedules, list followers and `run` calls. Any command can time out with an unknown outcome,
 * so `step` derives the next one from the replicated state, and every command must be safe to repeat.
 *
 * `step` never runs while the command that it last returned is pending. A temporary error is retried with back-off, and
 * any other error ends the task and resolves `closed`.
 *
 * For example, a schedule's command times out during a failover. The next `step` either sees that it was applied, or
 * sends it again.
 */
export abstract class QueueTask implements HostedTask {
  readonly queue: string;
  abstract readonly interest: HostedTask["interest"];
  readonly closed: Promise<MosaikError | undefined>;
  readonly warnings: Warnings;
  protected readonly host: QueueTaskHost;
  /** The task's name in logs. */
  protected abstract readonly role: string;
  readonly #closed = deferred<MosaikError | undefined>();
  /** Aborts the pending commands when the group's history ends, so that they do not reach the next incarnation. */
  #history = new AbortController();
  #isBusy = false;
  #isEnded = false;
  #failures = 0;
  #loggedCode: string | undefined;
  #timer: { readonly timer: Timer; readonly atMs: number } | undefined;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #grace: { readonly stamp: unknown; readonly endsMs: number } | undefined;
  readonly #turn = new TurnYield();

  constructor(
    host: QueueTaskHost,
    queue: string,
    warnings = new Warnings(host.options.env.clock, host.options.logger),
  ) {
    this.host = host;
    this.queue = queue;
    this.warnings = warnings;
    this.closed = this.#closed.promise;
  }

  get isIdle(): boolean {
    return true;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Starts the task, and returns what the application gets. */
  open(): Handle {
    this.host.add(this, true);
    const close = async (options: Deadline = {}): Promise<void> => {
      checkWait(options);
      this.host.forgetFailure(this);
      const limits = { signal: options?.signal, timeoutMs: closeTimeoutOf(options?.timeoutMs) };
      await limitWait(this.host.options.env, { method: `${this.role}.close` }, limits, (signal) => this.drain(signal));
    };
    const handle = { closed: this.closed, close, [Symbol.asyncDispose]: () => close() };
    showAs(handle, () => ({ [this.role]: this.queue, isClosed: this.#isEnded }));
    return handle;
  }

  run(state: CollectionsState): void {
    if (this.#isBusy || this.#isEnded) return;
    if (this.nowMs < this.#retryAtMs) return this.wakeIn(this.#retryAtMs - this.nowMs);
    try {
      assertKind(state.find(this.queue), KIND.queue);
      const sending = this.step(state);
      if (sending !== undefined) void this.#handleSendOutcome(sending);
    } catch (error) {
      this.#stopWithError(error);
    }
  }

  onChange(_change: ItemChange): void {}
  onReplaced(): void {}
  handBack(): void {}

  onHistoryEnded(): void {
    this.#history.abort(mosaikError("not-ready", "the group has restarted"));
    this.#history = new AbortController();
  }

  async drain(_signal: AbortSignal | undefined): Promise<void> {
    this.end();
  }

  end(failure?: MosaikError): void {
    this.#isEnded = true;
    this.#timer?.timer.cancel();
    this.host.remove(this);
    this.#closed.resolve(failure);
  }

  /** Does what is due. It is called again once the returned command has ended. */
  protected abstract step(state: CollectionsState): Promise<unknown> | undefined;

  protected send(
    operations: readonly Operation[],
    timeoutMs = COMMAND_TIMEOUT_MS,
    onSent?: (call: number) => void,
  ): Promise<WriteAnswer> {
    return this.host.options.send(operations, { signal: this.#history.signal, timeoutMs, onSent });
  }

  protected wakeIn(delayMs: number): undefined {
    const waitMs = Math.min(Math.max(1, Math.ceil(delayMs)), WAIT_MS_MAX);
    const atMs = this.nowMs + waitMs;
    if (this.#isEnded || (this.#timer !== undefined && this.#timer.atMs <= atMs + 1)) return;
    this.#timer?.timer.cancel();
    const timer = this.host.options.env.after(waitMs, () => {
      this.#timer = undefined;
      this.host.wake(this);
    });
    this.#timer = { timer, atMs };
  }

  /**
   * True while the command that is due has to wait for a queued transaction.
   *
   * @param collections - those that the command changes
   */
  protected mustYield({ line }: CollectionsState, collections: readonly string[] = [this.queue]): boolean {
    const waitMs = this.#turn.waitMs(line, collections, this.nowMs);
    if (waitMs === 0) return false;
    this.host.wakeOnChange(this);
    this.wakeIn(waitMs);
    return true;
  }

  /**
   * True once this task has waited long enough for another node.
   *
   * @param stamp - changes when that node acts. Undefined if there is nothing to do
   */
  protected hasWaitedFor(stamp: unknown, graceMs = GRACE_MS): boolean {
    if (stamp === undefined) this.#grace = undefined;
    else if (this.#grace?.stamp !== stamp) this.#grace = { stamp, endsMs: this.nowMs + graceMs };
    if (this.#grace === undefined) return false;
    const leftMs = this.#grace.endsMs - this.nowMs;
    if (leftMs > 0) this.wakeIn(leftMs);
    return leftMs <= 0;
  }

  async #handleSendOutcome(sending: Promise<unknown>): Promise<void> {
    this.#isBusy = true;
    try {
      await sending;
      this.#failures = 0;
      this.#loggedCode = undefined;
    } catch (error) {
      if (!isTemporary(error)) return this.#stopWithError(error);
      this.#retryAtMs = this.nowMs + backoffMs(++this.#failures, RETRY_MS, this.host.options.env.random);
      if (MosaikError.is(error, "group-full", "not-allowed", "overloaded") && error.code !== this.#loggedCode) {
        this.#loggedCode = error.code;
        this.warnings.warn({ queue: this.queue, cause: error }, `a ${this.role} is waiting, and keeps trying`);
      }
    } finally {
      this.#isBusy = false;
      this.host.wake(this);
    }
  }

  #stopWithError(cause: unknown): void {
    if (this.#isEnded) return;
    const text = `a ${this.role} of \`${this.queue}\` has stopped`;
    const failure =
      this.host.options.failure() ?? (MosaikError.is(cause) ? cause : mosaikError("closed", text, { cause }));
    // Also logs the error, because few applications read `closed`.
    if (this.host.options.failure() === undefined) this.host.options.logger.error({ queue: this.queue, cause }, text);
    this.host.onFailed(this);
    this.end(failure);
  }

  protected get nowMs(): number {
    return this.host.options.env.clock.monotonicMs();
  }
}

function isTemporary(error: unknown): error is MosaikError {
  return MosaikError.is(error) && !MosaikError.is(error, "closed", "definition-conflict", "too-large", "bad-option");
}
