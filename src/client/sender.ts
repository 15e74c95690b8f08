import type { ClockReading } from "../collections/index.ts";
import type { Deadline, Options } from "../env/index.ts";
import { Batch, RESEND_MS_MAX, withUnknownOutcome } from "./batch.ts";
import type { ClientConnection } from "./connection.ts";
import { ABANDONED } from "./gateways.ts";
import { type CallAnswer, closedError, errorOf, type Failure, notApplied } from "./protocol.ts";
import { type GatewayReply, noReply } from "./replies.ts";
import { ClientSession } from "./session.ts";
import { nowMs, retryDelayMs, wait } from "./waits.ts";

const CALLS_MAX = 1_024;
/** In characters, which take up to three bytes of a request's 2 MiB. A longer call travels alone. */
const BATCH_LENGTH_MAX = 600_000;
/** After this time without a reply, the next attempt starts. */
const REPLY_MS = 3_000;
/** A large request or reply gets more time, as if the link had this speed. */
const BYTES_PER_MS = 200;
/** How many overdue attempts stay open. Browsers and workerd allow only six connections. */
const OVERDUE_MAX = 3;
/** How often a waiting call checks that the sender is still moving. */
const CHECK_MS = 1_000;
/** Replaces a call that must not be sent again, so that the others of its request keep their numbers. */
const NO_CALL = '["",""]';
const TIMED_OUT = noReply("timed out", { mayHaveArrived: true, provesNoEffect: false });

/**
 * - `write`: numbered, and resent unchanged, so it applies once
 * - `execute`: numbered, so it runs at most once, and not resent after a lost reply
 * - `keyed`: an `execute` with an idempotency key, which is not numbered, and is resent with the later ones
 * - `read`, `query`, `renew` and `take`: safe to repeat
 */
export type CallKind = "write" | "execute" | "keyed" | "read" | "query" | "renew" | "take";

export type SendOptions = Deadline &
  Options<{
    /** The call finishes work that has started, so neither the limit on open calls nor `close` rejects it. */
    isInternal: boolean;
    /** The call depends on this history, and fails in a later one. */
    epoch: number;
    /**
     * The lease that the call renews. A short one cannot wait three seconds for a frozen gateway, or for a long
     * `Retry-After`.
     */
    leaseMs: number;
    /** How long the gateway may hold the call. */
    waitMs: number;
    /**
     * Resolves with a call whose text is not known yet, or with nothing to drop it. Until then it holds up the calls
     * behind it.
     */
    later: Promise<readonly [text: string, options: Deadline] | undefined>;
  }>;

export interface Answered<R = unknown> {
  readonly position: number;
  readonly result: R;
  /** The value of an `update`, if the schema has stripped fields from it. */
  readonly accepted?: unknown;
  readonly group?: string;
  /** Those of the jobs in the result. */
  readonly idempotencyKeys?: readonly string[];
  /** When the call's request was first sent. */
  readonly sent: ClockReading;
  readonly session: string | undefined;
}

interface Call {
  text: string;
  deadlineMs: number;
  readonly options: SendOptions;
  readonly resolve: (answered: Answered) => void;
  readonly reject: (error: unknown) => void;
  isSettled: boolean;
  keyedArrivals: number;
  /** The last request that has included this call. */
  batch?: Batch<Call>;
  wake?: () => void;
}

/**
 * Sends calls in order, one request at a time. Calls made meanwhile share the next request. `Batch` decides what a
 * reply means for them.
 *
 * There is no background task: whichever waiting call finds the sender free makes the next attempt. In workerd, timers
 * and I/O end with the incoming request that started them, so a task would stop and strand the calls of other requests.
 */
export class CallSender {
  readonly #connection: ClientConnection;
  readonly #kind: CallKind;
  /** Numbers the requests, if their calls have effects. */
  readonly #numbers: ClientSession | undefined;
  /** The calls that are not settled, in order. */
  readonly #calls = new Set<Call>();
  /** The calls of this tick that have neither a signal nor a custom timeout. */
  readonly #plainCalls: Call[] = [];
  /** One for each open attempt, which ends it if its request needs no more replies. */
  readonly #reviews = new Set<() => void>();
  #batch: Batch<Call> | undefined;
  /** When the attempt in flight is overdue, or the delay after a failed one ends. */
  #busyUntilMs = 0;
  /** Smaller behind a proxy that has rejected a request as too large. */
  #lengthMax = BATCH_LENGTH_MAX;
  #attempts = 0;
  #failures = 0;
  #lastFailure: Failure | undefined;
  #turn = -1;

  constructor(connection: ClientConnection, kind: CallKind) {
    this.#connection = connection;
    this.#kind = kind;
    // A later number overtakes an earlier one, so each sender needs its own session.
    if (kind === "execute") this.#numbers = new ClientSession(connection.env);
    if (kind === "write") this.#numbers = connection.session;
  }

  get hasStarted(): boolean {
    return this.#attempts > 0;
  }

  send(text: string, options: SendOptions): Promise<Answered> {
    const { env, timeoutMs } = this.#connection;
    const startMs = nowMs(env);
    const deadlineMs = startMs + (options.timeoutMs ?? timeoutMs);
    return new Promise((resolve, reject) => {
      const call: Call = { text, options, deadlineMs, resolve, reject, isSettled: false, keyedArrivals: 0 };
      this.#calls.add(call);
      this.#connection.count(1);
      options.later
        ?.then(
          (known) => {
            if (!known) return this.#settle(call, {});
            const [knownText, deadline] = known;
            call.text = knownText;
            call.deadlineMs = startMs + (deadline.timeoutMs ?? timeoutMs);
          },
          (error) => this.#reject(call, error),
        )
        .then(() => this.#review());
      const isPlain = !(options.signal ?? options.later) && options.timeoutMs === undefined;
      const calls = isPlain ? this.#plainCalls : [];
      calls.push(call);
      void this.#watch(calls);
    });
  }

  /**
   * Takes the calls, unless an earlier run has, and makes attempts until they are settled. They are in the order of
   * their deadlines, so one timer serves them all. Each call starts a run, because a request that workerd terminates
   * loses its microtasks.
   */
  async #watch(calls: Call[]): Promise<void> {
    const { env } = this.#connection;
    // Lets the other calls of this tick join.
    await undefined;
    for (const call of calls.splice(0)) {
      while (!call.isSettled) {
        const atMs = nowMs(env);
        if (this.#isWanted(call, atMs) && atMs >= this.#busyUntilMs) void this.#attempt();
        if (call.isSettled) break;
        const untilMs = Math.min(call.deadlineMs, this.#busyUntilMs > atMs ? this.#busyUntilMs : Infinity);
        await wait(env, Math.min(untilMs - atMs, CHECK_MS), call.options.signal, (wake) => {
          call.wake = wake;
        }).catch((error) => this.#giveUp(call, error));
      }
    }
  }

  /** Returns whether the caller still waits. Fails a call that has timed out or was aborted. */
  #isWanted(call: Call, atMs: number): boolean {
    if (call.isSettled) return false;
    const { signal } = call.options;
    const { isAborted, gateways } = this.#connection;
    if (signal?.aborted) this.#giveUp(call, signal.reason);
    else if (isAborted) this.#giveUp(call, closedError());
    else if (atMs < call.deadlineMs) return true;
    else {
      // Otherwise calls with short timeouts would never leave a frozen gateway.
      if (call.batch) gateways.moveOn(this.#turn);
      this.#giveUp(call);
    }
    return false;
  }

  /** Fails a call with `cause` or the last failure. The outcome is unknown if a write or command may have arrived. */
  #giveUp(call: Call, cause?: unknown): void {
    const last = this.#lastFailure ?? (TIMED_OUT.error as Failure);
    const failure = { ...last, code: "group-offline", outcome: "not-applied" } as const;
    if (call.keyedArrivals || (this.#numbers && call.batch?.arrivals)) {
      this.#settle(call, { error: withUnknownOutcome({ ...failure, cause: cause ?? last.cause }) });
    } else {
      call.text = NO_CALL;
      const error = last.code === "overloaded" ? { ...failure, code: last.code } : failure;
      if (cause === undefined) this.#settle(call, { error });
      else this.#reject(call, cause);
    }
    this.#review();
  }

  #settle(call: Call, answer: CallAnswer): void {
    this.#finish(call, () => (answer.error ? call.reject(errorOf(answer.error)) : call.resolve(answer as Answered)));
  }

  #reject(call: Call, error: unknown): void {
    this.#finish(call, () => call.reject(error));
  }

  /** Removes a call and delivers its outcome, unless the call already has one. */
  #finish(call: Call, deliver: () => void): void {
    if (!this.#calls.delete(call)) return;
    call.isSettled = true;
    if (this.#kind === "execute") call.text = NO_CALL;
    deliver();
    call.wake?.();
    this.#connection.count(-1);
  }

  /** Ends the attempts that are no longer needed, and lets the first call make the next one. */
  #review(): void {
    for (const review of this.#reviews) review();
    const [first] = this.#calls;
    first?.wake?.();
  }

  /** Returns the batch to resend, or else a new one. */
  #nextBatch(): Batch<Call> | undefined {
    const { env, session } = this.#connection;
    const atMs = nowMs(env);
    const last = this.#batch;
    if (this.#numbers && last) {
      // Even a rejected request keeps its number, because a proxy may have sent a copy to another gateway.
      if (last.isOpen && last.ageMs < RESEND_MS_MAX) return last;
      last.end();
      if (last.arrivals) for (const call of last.calls) if (!call.isSettled) this.#giveUp(call);
    }
    const calls: Call[] = [];
    let length = 0;
    let timeoutMs = 1;
    for (const call of this.#calls) {
      if ((call.options.epoch ?? session.epoch) !== session.epoch) {
        this.#reject(call, notApplied("session-expired", "the group has restarted"));
      }
      if (!this.#isWanted(call, atMs)) continue;
      length += call.text.length;
      if (!call.text || calls.length === CALLS_MAX || (calls.length > 0 && length > this.#lengthMax)) break;
      calls.push(call);
      timeoutMs = Math.max(timeoutMs, Math.min(Math.ceil(call.deadlineMs - atMs), RESEND_MS_MAX));
    }
    if (calls.length === 0) return undefined;
    const batch = new Batch(this.#connection, this.#kind, this.#numbers, calls, timeoutMs);
    for (const call of calls) call.batch = batch;
    return batch;
  }

  async #attempt(): Promise<void> {
    const { env, gateways } = this.#connection;
    const batch = this.#nextBatch();
    this.#batch = batch;
    if (!batch) return;
    const attempt = ++this.#attempts;
    const controller = new AbortController();
    const body = batch.start(this.#failures);
    this.#turn = gateways.turn;
    let replyBytes = 0;
    const leaseMs = Math.min(...batch.calls.map(({ options }) => options.leaseMs ?? Infinity));
    const onReply = (bytes: number): void => {
      replyBytes = bytes;
    };
    batch.needs ??= this.#connection.definitions.needsOf(body);
    const { calls, needs } = batch;
    const posted = gateways.post(body, { callCount: calls.length, signal: controller.signal, onReply, leaseMs, needs });
    // A waiting call takes over from an attempt that workerd has stopped.
    const isLatest = (): boolean => attempt === this.#attempts;
    const occupy = (ms: number): Promise<GatewayReply | undefined> => {
      this.#busyUntilMs = nowMs(env) + ms + CHECK_MS;
      return this.#waitForReply(batch, posted, ms);
    };
    let reply = await occupy(this.#replyMs(batch, leaseMs) + body.length / BYTES_PER_MS);
    if (!reply && replyBytes && isLatest()) reply = await occupy(replyBytes / BYTES_PER_MS);
    if (!reply && !batch.isOver) gateways.report(TIMED_OUT);
    const hasFailed = this.#receive(batch, reply ?? TIMED_OUT, body);
    if (isLatest()) this.#continueAfter(hasFailed);
    if (reply) return;
    // A slow answer is still an answer.
    if (this.#reviews.size < OVERDUE_MAX) reply = await this.#waitForReply(batch, posted, RESEND_MS_MAX);
    if (reply) this.#receive(batch, reply, body);
    else controller.abort(ABANDONED);
  }

  /** Resolves with `undefined` after `ms`, or once the batch needs no reply. */
  async #waitForReply(
    batch: Batch<Call>,
    posted: Promise<GatewayReply>,
    ms: number,
  ): Promise<GatewayReply | undefined> {
    if (!batch.isOpen) return undefined;
    let review!: () => void;
    const reply = await wait<GatewayReply>(this.#connection.env, ms, undefined, (resolve) => {
      review = () => {
        if (batch.isOpen) return;
        // The callback removes itself too, because an attempt that workerd has stopped never continues.
        if (this.#reviews.delete(review)) resolve();
      };
      this.#reviews.add(review);
      posted.then(resolve);
    });
    this.#reviews.delete(review);
    return reply;
  }

  #replyMs({ calls }: Batch<Call>, leaseMs: number): number {
    if (this.#kind === "execute") return RESEND_MS_MAX;
    return (calls[0]?.options.waitMs ?? 0) + Math.min(REPLY_MS, leaseMs / 5);
  }

  /** Passes a reply to its batch, and returns whether the attempt has failed. */
  #receive(batch: Batch<Call>, reply: GatewayReply, body: string): boolean {
    const { calls, isOpen, sent, fields } = batch;
    // Smaller requests may get through, unless another attempt may have applied the calls.
    if (reply.error?.code === "too-large" && calls.length > 1 && batch.arrivals === 1) {
      batch.discard();
      this.#lengthMax = Math.min(this.#lengthMax, body.length) / 2;
    }
    const failure = batch.receive(reply, (call, { position, result, accepted, group, idempotencyKeys, error }) =>
      this.#settle(call, {
        position,
        result,
        accepted,
        group,
        idempotencyKeys,
        error,
        sent,
        session: fields.session,
      } as CallAnswer),
    );
    if (isOpen) this.#lastFailure = failure;
    if (reply.isMisdirected) for (const call of calls) if (call.deadlineMs < Infinity) this.#giveUp(call);
    this.#review();
    return isOpen && failure !== undefined;
  }

  /** Frees the sender for the next attempt. */
  #continueAfter(hasFailed: boolean): void {
    const { env, gateways } = this.#connection;
    if (hasFailed) gateways.moveOn(this.#turn);
    // A finished batch would keep its calls in memory.
    if (this.#batch?.isOpen === false) this.#batch = undefined;
    if (this.#calls.size === 0 || !hasFailed) {
      this.#busyUntilMs = 0;
      this.#failures = 0;
      this.#lastFailure = undefined;
    } else this.#busyUntilMs = nowMs(env) + retryDelayMs(env, ++this.#failures);
    this.#review();
  }
}
