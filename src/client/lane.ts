import { type ClockReading, readClocks } from "../collections/index.ts";
import type { Deadline, Options } from "../env/index.ts";
import type { ClientConnection } from "./connection.ts";
import { type GatewayReply, noReply } from "./gateways.ts";
import { type CallAnswer, closedError, errorOf, type Failure, notApplied } from "./protocol.ts";
import { msSince, nowMs, retryDelayMs, wait, within } from "./waits.ts";

const CALLS_MAX = 1_024;
/** In characters, which take up to three bytes of a request's 2 MiB. A longer call travels alone. */
const BATCH_LENGTH_MAX = 600_000;
const RESEND_MS_MAX = 60_000;
/** A gateway that has not replied after this time counts as frozen. */
const REPLY_MS = 3_000;
/** A large request or reply gets more time, as if the link had this speed. */
const BYTES_PER_MS = 200;
/** A timer that is this late shows that the event loop was blocked. */
const LATE_MS = 50;
/** How often a waiting call checks that the lane is still moving. */
const CHECK_MS = 1_000;
/** Replaces a call that was reported as not applied, so that the others of its request keep their numbers. */
const NO_CALL = '["",""]';

/**
 * - `write`: numbered, and resent unchanged, so it applies once
 * - `execute`: resent only if it has not arrived
 * - `read`, `query`, `renew` and `take`: safe to repeat
 */
export type LaneKind = "write" | "execute" | "read" | "query" | "renew" | "take";

export type CallOptions = Deadline &
  Options<{
    /** The call finishes work that has started, so neither the limit on open calls nor `close` rejects it. */
    isInternal: boolean;
    /** The call depends on this history, and fails in a later one. */
    epoch: number;
    /** The lease that the call renews. A short one cannot wait three seconds for a frozen gateway. */
    leaseMs: number;
    /** How long the gateway may hold the call. */
    waitMs: number;
    /** Resolves with a call whose text is not known yet, or with nothing to drop it. Until then it holds up the calls behind it. */
    later: Promise<readonly [text: string, options: Deadline] | undefined>;
  }>;

export interface Answered<R = unknown> {
  readonly position: number;
  readonly result: R;
  /** When its request was first sent. */
  readonly sent: ClockReading;
  readonly session: string | undefined;
}

interface Call {
  text: string;
  deadlineMs: number;
  readonly options: CallOptions;
  readonly resolve: (answered: Answered) => void;
  readonly reject: (error: unknown) => void;
  batch: Batch | undefined;
  wake: (() => void) | undefined;
}

interface Batch {
  readonly calls: readonly Call[];
  readonly fields: Options<{ session: string; history: string; seq: number }> & { sentAt?: number };
  readonly sent: ClockReading;
  /** How many of its calls are not settled. */
  open: number;
  /** The attempts that may have had an effect, including one in flight. */
  arrivals: number;
}

/**
 * Sends calls in order, with one request in flight. Calls made meanwhile share the next request.
 *
 * There is no background task: whichever waiting call finds the lane free makes the next attempt. In workerd, timers and I/O end with the incoming
 * request that started them, so a task would stop and strand the calls of other requests.
 */
export class CallLane {
  readonly #connection: ClientConnection;
  readonly #kind: LaneKind;
  readonly #hasEffects: boolean;
  /** The calls that are not settled, in order. */
  readonly #calls = new Set<Call>();
  /** The calls of this tick that have neither a signal nor a custom timeout. */
  readonly #plainCalls: Call[] = [];
  #batch: Batch | undefined;
  /** When the attempt in flight is overdue, or the delay after a failed one ends. */
  #busyUntilMs = 0;
  /** Smaller behind a proxy that has rejected a request as too large. */
  #lengthMax = BATCH_LENGTH_MAX;
  #attempts = 0;
  #failures = 0;
  #timeouts = 0;
  #lastFailure: Failure | undefined;
  #turn = -1;
  #abandon: (() => void) | undefined;

  constructor(connection: ClientConnection, kind: LaneKind) {
    this.#connection = connection;
    this.#kind = kind;
    this.#hasEffects = kind === "write" || kind === "execute";
  }

  get hasStarted(): boolean {
    return this.#attempts > 0;
  }

  send(text: string, options: CallOptions): Promise<Answered> {
    const { env, timeoutMs } = this.#connection;
    const startMs = nowMs(env);
    const deadlineMs = startMs + (options.timeoutMs ?? timeoutMs);
    return new Promise((resolve, reject) => {
      const call: Call = { text, options, deadlineMs, resolve, reject, batch: undefined, wake: undefined };
      this.#calls.add(call);
      this.#connection.count(1);
      options.later
        ?.then(
          (known) => {
            if (!known) return this.#settle(call, {});
            call.text = known[0];
            call.deadlineMs = startMs + (known[1].timeoutMs ?? timeoutMs);
          },
          (error) => this.#settle(call, undefined, error),
        )
        .then(() => this.#wakeFirst());
      const isPlain = !(options.signal ?? options.later) && options.timeoutMs === undefined;
      const calls = isPlain ? this.#plainCalls : [];
      calls.push(call);
      void this.#watch(calls);
    });
  }

  /**
   * Takes the calls, unless an earlier run has, and makes attempts until they are settled. They are in the order of their deadlines, so one timer
   * serves them all. Each call starts a run, because a request that workerd terminates loses its microtasks.
   */
  async #watch(calls: Call[]): Promise<void> {
    const { env } = this.#connection;
    // Lets the other calls of this tick join.
    await undefined;
    for (const call of calls.splice(0)) {
      while (this.#calls.has(call)) {
        const atMs = nowMs(env);
        if (this.#isWanted(call, atMs) && atMs >= this.#busyUntilMs) void this.#attempt();
        if (!this.#calls.has(call)) break;
        const untilMs = Math.min(call.deadlineMs, this.#busyUntilMs > atMs ? this.#busyUntilMs : Infinity);
        await wait(env, Math.min(untilMs - atMs, CHECK_MS), call.options.signal, (wake) => {
          call.wake = wake;
        }).catch((error) => this.#giveUp(call, error));
      }
    }
  }

  /** Fails a call that has timed out or was aborted. */
  #isWanted(call: Call, atMs: number): boolean {
    if (!this.#calls.has(call)) return false;
    const { signal } = call.options;
    const { isAborted, gateways } = this.#connection;
    if (signal?.aborted) this.#giveUp(call, signal.reason);
    else if (isAborted) this.#giveUp(call, closedError());
    else if (atMs < call.deadlineMs) return true;
    else {
      // Otherwise calls with short timeouts would never leave a frozen gateway.
      if (call.batch) gateways.moveOn(this.#turn);
      const { code, ...failure } = this.#lastFailure ?? (noReply("timed out").error as Failure);
      this.#giveUp(
        call,
        errorOf({ ...failure, code: code === "overloaded" ? code : "group-offline", outcome: "not-applied" }),
      );
    }
    return false;
  }

  #giveUp(call: Call, cause?: unknown): void {
    const message = "the call was sent, but no gateway confirmed it in time";
    const isUnknown = this.#hasEffects && call.batch?.arrivals;
    if (!isUnknown) call.text = NO_CALL;
    this.#settle(
      call,
      undefined,
      isUnknown ? errorOf({ code: "outcome-unknown", message, outcome: "unknown", cause }) : cause,
    );
    if (this.#batch?.open === 0) this.#abandon?.();
    this.#wakeFirst();
  }

  #settle(call: Call, answer: CallAnswer | undefined, error?: unknown): void {
    if (!this.#calls.delete(call)) return;
    const { batch } = call;
    if (batch) batch.open--;
    if (answer) {
      const { position, result } = answer;
      call.resolve({ position, result, sent: batch?.sent, session: batch?.fields.session } as Answered);
    } else call.reject(error);
    call.wake?.();
    this.#connection.count(-1);
  }

  #wakeFirst(): void {
    const [first] = this.#calls;
    first?.wake?.();
  }

  /** Returns the batch to resend, or else a new one. */
  #nextBatch(): Batch | undefined {
    const { env, session } = this.#connection;
    const [sent, atMs, last] = [readClocks(env), nowMs(env), this.#batch];
    if (last?.open && this.#hasEffects) {
      const isRecent = this.#kind === "write" && msSince(env, last.sent) < RESEND_MS_MAX;
      // Even a rejected request keeps its number, because a proxy may have sent a copy to another gateway.
      if (isRecent) return last;
      if (last.arrivals) for (const call of last.calls) this.#giveUp(call);
    }
    // Its last attempt was never completed.
    if (last?.arrivals && this.#kind === "write") session.keep();
    const calls: Call[] = [];
    let [length, timeoutMs] = [0, 1];
    for (const call of this.#calls) {
      if ((call.options.epoch ?? session.epoch) !== session.epoch) {
        this.#settle(call, undefined, notApplied("session-expired", "the group has restarted"));
      }
      if (!this.#isWanted(call, atMs)) continue;
      length += call.text.length;
      if (!call.text || calls.length === CALLS_MAX || (calls.length > 0 && length > this.#lengthMax)) break;
      calls.push(call);
      timeoutMs = Math.max(timeoutMs, Math.min(Math.ceil(call.deadlineMs - atMs), RESEND_MS_MAX));
    }
    if (calls.length === 0) return undefined;
    const fields = { ...this.#connection.fields(this.#kind), timeoutMs };
    const batch = { calls, fields, sent, open: calls.length, arrivals: 0 };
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
    this.#turn = gateways.turn;
    const body = `${JSON.stringify(batch.fields).slice(0, -1)},"calls":[${batch.calls.map(({ text }) => text)}]}`;
    batch.arrivals++;
    let replyBytes = 0;
    const posted = gateways.post(body, batch.calls.length, controller.signal, (bytes) => {
      replyBytes = bytes;
    });
    let reply = await this.#waitForReply(posted, this.#replyMs(batch) + body.length / BYTES_PER_MS);
    if (!reply && replyBytes && batch.open && attempt === this.#attempts)
      reply = await this.#waitForReply(posted, replyBytes / BYTES_PER_MS);
    if (!reply) controller.abort();
    // A waiting call has taken over, because this attempt was overdue.
    if (attempt !== this.#attempts) return;
    this.#busyUntilMs = 0;
    const isSplit = reply?.error?.code === "too-large" && this.#trySplit(batch, body.length);
    if (!isSplit && this.#receive(batch, reply ?? noReply("timed out", true)) && batch.open) {
      if (!reply) this.#timeouts++;
      gateways.moveOn(this.#turn);
      this.#busyUntilMs = nowMs(env) + retryDelayMs(env, ++this.#failures);
    } else {
      this.#failures = this.#timeouts = 0;
      this.#batch = this.#lastFailure = undefined;
    }
    this.#wakeFirst();
  }

  async #waitForReply(posted: Promise<GatewayReply>, ms: number): Promise<GatewayReply | undefined> {
    const { env } = this.#connection;
    const dueMs = nowMs(env) + ms;
    this.#busyUntilMs = dueMs + CHECK_MS;
    const reply = await wait<GatewayReply>(env, ms, undefined, (resolve) => {
      this.#abandon = resolve;
      posted.then(resolve);
    });
    // After a block, timers run before sockets are read, so the reply may have arrived already.
    return reply ?? (nowMs(env) > dueMs + LATE_MS ? within(env, LATE_MS, undefined, posted) : undefined);
  }

  /** Leaves the calls of a rejected request to smaller ones, unless an earlier attempt may have applied them. */
  #trySplit(batch: Batch, length: number): boolean {
    if (batch.calls.length === 1 || (this.#hasEffects && batch.arrivals > 1)) return false;
    batch.arrivals = 0;
    this.#lengthMax = Math.min(this.#lengthMax, length) / 2;
    return true;
  }

  #replyMs({ calls }: Batch): number {
    if (this.#kind === "execute") return RESEND_MS_MAX;
    const baseMs = Math.min(REPLY_MS, ...calls.map(({ options }) => (options.leaseMs ?? Infinity) / 5));
    // If every gateway has timed out repeatedly, the link may just be slow.
    const rounds = Math.floor(this.#timeouts / (this.#connection.gateways.urls.length + 1));
    return (calls[0]?.options.waitMs ?? 0) + baseMs * Math.min(1 + rounds, 5);
  }

  /** Settles the calls that the reply decides. @returns whether the attempt has failed */
  #receive(batch: Batch, reply: GatewayReply): boolean {
    const { env, session, gateways } = this.#connection;
    const { calls, fields } = batch;
    const answers: readonly CallAnswer[] = reply.answers ?? calls.map(() => reply);
    const isInDoubt = this.#hasEffects && batch.arrivals > 1;
    const isFinal = ({ position, error }: CallAnswer): boolean => !error || position !== undefined;
    const hasFinal = answers.some(isFinal);
    const isExpired = answers.some(({ error }) => error?.code === "session-expired");
    if (reply.answers) session.adopt(fields.history, reply.history);
    const sentAt = gateways.timeAgo(msSince(env, batch.sent));
    // A clock that is behind may have stopped with its host, for so long that the group has forgotten an earlier attempt.
    const mayBeForgotten = isInDoubt && sentAt > (fields.sentAt as number);
    // A proxy's copy of a request with a wrong `sentAt` may pass later, or at another gateway. So it counts as arrived, and keeps its number.
    const isMistimed = isExpired && fields.seq === 1 && fields.session === session.id && !mayBeForgotten;
    if (isMistimed) fields.sentAt = sentAt;
    else {
      if (!hasFinal && answers.every(({ error }) => (error?.outcome ?? "not-applied") === "not-applied"))
        batch.arrivals--;
      if (isExpired && fields.session) session.end(fields.session);
    }
    // Other calls that have had no effect start again in a new session.
    const startsAgain = isExpired && !(this.#hasEffects && batch.arrivals);
    if (startsAgain) this.#batch = undefined;
    const mayRetry = (answer: CallAnswer): boolean => {
      const code = !isFinal(answer) && answer.error?.code;
      if (code === "session-expired") return startsAgain || isMistimed;
      return (
        reply.mayRetry || code === "group-offline" || code === "outcome-unknown" || (code === "overloaded" && isInDoubt)
      );
    };
    const failure = answers.find(mayRetry)?.error;
    this.#lastFailure = failure;
    for (const [index, answer] of answers.entries()) {
      const { error, position } = answer;
      if (this.#kind !== "execute" && this.#kind !== "query") session.observe(reply.history, position);
      // The reads before this one have filled the reply.
      if (error?.code === "too-large" && reply.answers && index > 0 && !this.#hasEffects) continue;
      // A numbered request is resent as a whole, so any of its calls may still apply.
      if (!isFinal(answer) && (this.#kind === "write" ? failure : mayRetry(answer))) continue;
      const thrown = error && errorOf(isInDoubt && !isFinal(answer) ? { ...error, outcome: "unknown" } : error);
      this.#settle(calls[index] as Call, thrown ? undefined : answer, thrown);
    }
    if (this.#kind === "write" && batch.arrivals) {
      if (hasFinal && !failure) session.confirm(batch.sent.wallMs);
      else session.keep();
    }
    if (this.#kind === "renew" && hasFinal) session.reviewClaims();
    return failure !== undefined;
  }
}
