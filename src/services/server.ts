import type { AdmissionRule } from "../discovery/index.ts";
import {
  CallMap,
  CapturedContext,
  ConditionWaits,
  DEADLOCK,
  isError,
  isRejection,
  LIMITS,
  MosaikError,
  Scope,
  watchForDeadlock,
} from "../env/index.ts";
import { type PeerId, UniqueId } from "../identity/index.ts";
import type { PeerLink } from "../matching/index.ts";
import { handlerTracer, traceHandler, validTraceContext } from "../tracing/index.ts";
import { tryValidate } from "../wire/index.ts";
import { Backlog } from "./backlog.ts";
import { type ClientLink, ClientLinks } from "./client-links.ts";
import { ConcurrencySlots } from "./concurrency-slots.ts";
import type { ServiceContext } from "./context.ts";
import { DeadlineTimer } from "./deadline-timer.ts";
import { type CallMetadata, FAILURE, MESSAGE, type MessageReader } from "./messages.ts";
import { HandlerCall, type RunningCall } from "./running-call.ts";
import type { Call } from "./types.ts";
import { encodeIssues, encodeValue } from "./value-encoding.ts";

export interface ServerOptions {
  readonly handler: (request: unknown, call: Call) => unknown;
  readonly require: AdmissionRule;
  readonly concurrency: number;
}

/** The state of a server, as plain JSON. */
export interface ServerReport {
  readonly name: string;
  readonly concurrency: number;
  /** Handlers that have not returned, and those among them whose call was aborted long ago. */
  readonly running: number;
  readonly stuck: number;
  readonly isClosing: boolean;
  readonly clients: readonly { readonly peer: PeerId; readonly running: number }[];
}

/** What a queued call needs to start. */
interface Arrival {
  readonly client: ClientLink;
  readonly value: unknown;
  readonly metadata: CallMetadata;
  /**
   * The call is passed on if it has not started by then. Otherwise, under overload, each would start too late to
   * finish.
   */
  readonly startByMs: number;
}

/**
 * Runs the handler of one service. Every call gets exactly one answer, and keeps its slot until its handler returns.
 */
export class Server {
  readonly #context: ServiceContext;
  readonly #options: ServerOptions;
  readonly #scope: Scope;
  readonly #slots: ConcurrencySlots;
  readonly #links: ClientLinks;
  readonly #alarm: DeadlineTimer;
  readonly #backlog: Backlog<RunningCall, Arrival>;
  /** Includes the calls of links that have closed. */
  readonly #running = new CallMap<RunningCall, ClientLink>();
  readonly #waits = new ConditionWaits("the server");
  /**
   * Schemas, handlers and abort listeners run in the async context of `serve`. A link has that of an unrelated caller.
   */
  readonly #asyncContext = new CapturedContext();
  #stuck = 0;
  #isClosing = false;
  #isGivenUp = false;

  constructor(context: ServiceContext, options: ServerOptions) {
    const scope = new Scope(context.env, context.onBug);
    this.#context = context;
    this.#options = options;
    this.#scope = scope;
    this.#slots = new ConcurrencySlots(options.concurrency, scope);
    this.#alarm = new DeadlineTimer(context.env.clock, scope, (nowMs) => this.#expireDueCalls(nowMs));
    this.#backlog = new Backlog(scope, this.#alarm, (running, arrival, nowMs) =>
      this.#startOrDropQueuedCall(running, arrival, nowMs),
    );
    this.#links = new ClientLinks({
      ...{ context, scope, require: options.require, concurrency: options.concurrency },
      onFrame: (client, messages) => this.#onFrame(client, messages),
      onRoom: () => this.#slots.grant(),
      onDraining: (client) => {
        this.#slots.leave(client);
        for (const running of client.calls.values())
          if (running.state === "queued") this.#returnCallUnstarted(running, client);
      },
      onRevoked: (client) => this.#abortCallsOfClient(client, "the caller no longer matches `require`"),
      onClosed: (client) => {
        this.#slots.leave(client);
        this.#abortCallsOfClient(client, "the caller disconnected");
      },
    });
  }

  get isClosing(): boolean {
    return this.#isClosing;
  }

  onLink(link: PeerLink): void {
    this.#links.add(link);
  }

  inspect(): ServerReport {
    const admitted = [...this.#links.all].filter(({ peer }) => peer !== undefined);
    return {
      name: this.#context.service.name,
      concurrency: this.#options.concurrency,
      running: this.#running.size,
      stuck: this.#stuck,
      isClosing: this.#isClosing,
      clients: admitted.map(({ link, calls }) => ({ peer: link.remoteId, running: calls.size })),
    };
  }

  // ── Calls ──

  /** Reads the whole frame before it starts a call, because the call's cancellation may follow. */
  #onFrame(client: ClientLink, messages: MessageReader): void {
    const { nowMs } = this.#alarm;
    while (messages.next()) this.#onMessage(client, messages, nowMs);
    this.#backlog.run(nowMs);
    // The replies of synchronous handlers need not wait for the end of the tick.
    client.outbox.flush();
  }

  #onMessage(client: ClientLink, message: MessageReader, nowMs: number): void {
    if (message.type === MESSAGE.call) this.#onCall(client, message, nowMs);
    else if (message.type === MESSAGE.cancel) {
      const running = client.calls.get(message.id);
      if (running === undefined) return;
      if (message.number === 1) this.#expireCall(running, client);
      else this.#abortCall(running, client, "the caller no longer waits for the reply");
    } else if (message.type === MESSAGE.idle) this.#slots.leave(client);
    else if (message.type !== MESSAGE.wait) throw message.unexpected();
    else if (client.peer !== undefined && client.end === undefined) this.#slots.join(client);
  }

  #onCall(client: ClientLink, message: MessageReader, nowMs: number): void {
    const { id, number: leftMs, valueBytes: bytes, metadata } = message;
    const { peer, outbox, calls } = client;
    if (peer === undefined || calls.has(id)) throw message.unexpected();
    const value = message.value();
    const memory = message.valueMemory;
    if (client.end !== undefined || !this.#slots.take(client, memory)) {
      this.#context.counters.passedOn++;
      return outbox.add(MESSAGE.notStarted, id);
    }
    const dueMs = leftMs === 0 ? Number.POSITIVE_INFINITY : nowMs + leftMs;
    const running: RunningCall = { id, call: new HandlerCall(peer), bytes, memory, state: "queued", dueMs };
    calls.set(id, running);
    client.awaited++;
    this.#backlog.add(running, { client, value, metadata, startByMs: nowMs + 0.9 * (dueMs - nowMs) });
  }

  #startOrDropQueuedCall(running: RunningCall, arrival: Arrival, nowMs: number): void {
    const { client } = arrival;
    if (running.dueMs <= nowMs) this.#expireCall(running, client);
    else if (arrival.startByMs < nowMs || client.outbox.isFull) this.#returnCallUnstarted(running, client);
    else this.#asyncContext.run(this.#start, running, arrival);
  }

  /** Returns a queued call to its client. */
  #returnCallUnstarted(running: RunningCall, client: ClientLink): void {
    this.#context.counters.passedOn++;
    client.outbox.add(MESSAGE.notStarted, running.id);
    this.#releaseCall(running, client);
  }

  readonly #start = (running: RunningCall, { client, value, metadata }: Arrival): void => {
    running.state = "awaited";
    const request = tryValidate(this.#context.service.request, value);
    if (!request.ok) {
      client.outbox.add(MESSAGE.invalid, running.id, 0, encodeIssues(request.issues));
      this.#releaseCall(running, client);
    } else if (handlerTracer.isActive) this.#invokeTraced(running, client, request.value, metadata);
    else this.#invokeHandler(running, client, request.value);
  };

  #invokeTraced(running: RunningCall, client: ClientLink, request: unknown, metadata: CallMetadata): void {
    const names = { service: this.#context.service.name, caller: client.link.remoteId };
    traceHandler({ ...names, traceContext: validTraceContext(metadata), requestBytes: running.bytes }, (span) => {
      running.span = span;
      this.#invokeHandler(running, client, request);
    });
  }

  /** The only place where a handler is invoked. Each invocation ends in `#onReturned` or `#onThrown`. */
  #invokeHandler(running: RunningCall, client: ClientLink, request: unknown): void {
    const { handler } = this.#options;
    this.#context.counters.handled++;
    let reply: unknown;
    try {
      reply = handler(request, running.call.argument);
      if (typeof (reply as PromiseLike<unknown> | undefined)?.then === "function") {
        this.#running.set(running, client);
        this.#backlog.countAsync();
        this.#alarm.setBy(running.dueMs);
        Promise.resolve(reply)
          .then(
            (value) => this.#onReturned(running, client, value),
            (cause: unknown) => this.#onThrown(running, client, cause),
          )
          .catch(this.#context.onBug);
        return;
      }
    } catch (cause) {
      return this.#onThrown(running, client, cause);
    }
    this.#onReturned(running, client, reply);
  }

  #onReturned(running: RunningCall, client: ClientLink, reply: unknown): void {
    if (running.state === "awaited") this.#sendReply(running, client, "reply", reply);
    else client.outbox.add(MESSAGE.aborted, running.id);
    if (running.state === "awaited") running.span?.succeed();
    else running.span?.fail(running.call.reason);
    this.#releaseCall(running, client);
  }

  #onThrown(running: RunningCall, client: ClientLink, cause: unknown): void {
    running.span?.fail(cause);
    if (running.state !== "awaited") {
      client.outbox.add(MESSAGE.aborted, running.id);
      if (!isRejection(cause) && !isCausedBy(cause, running.call.reason))
        this.#reportHandlerFailure(client, FAILURE.threw, cause);
    } else if (isRejection(cause)) {
      this.#context.counters.handledRejected++;
      this.#sendReply(running, client, "rejection", cause);
    } else this.#failCall(running, client, FAILURE.threw, cause);
    this.#releaseCall(running, client);
  }

  #sendReply(running: RunningCall, client: ClientLink, part: "reply" | "rejection", value: unknown): void {
    let bytes: Uint8Array;
    try {
      bytes = encodeValue(this.#context.service, part, value);
    } catch (cause) {
      const invalid = MosaikError.is(cause, "schema-rejected") ? FAILURE.replyInvalid : FAILURE.replyNotEncodable;
      const failure = MosaikError.is(cause, "too-large") ? FAILURE.replyTooLarge : invalid;
      return this.#failCall(running, client, failure, cause);
    }
    if (this.#exceedsUnreadReplyLimit(client, bytes.length)) {
      return this.#failCall(
        running,
        client,
        FAILURE.repliesUnread,
        new Error("the caller reads its replies too slowly"),
      );
    }
    client.outbox.add(part === "reply" ? MESSAGE.reply : MESSAGE.rejected, running.id, 0, bytes);
  }

  /** A full link starts no more calls, but those that are running may still have large replies. */
  #exceedsUnreadReplyLimit({ link, outbox }: ClientLink, bytes: number): boolean {
    if (!outbox.isFull) return false;
    let total = bytes;
    for (const other of this.#links.all) total += other.link.queuedBytes;
    return link.queuedBytes + bytes > LIMITS.unreadRepliesBytesMax || total > LIMITS.unreadRepliesTotalBytesMax;
  }

  #failCall({ id, span }: RunningCall, client: ClientLink, failure: number, cause: unknown): void {
    span?.fail(cause);
    this.#reportHandlerFailure(client, failure, cause);
    client.outbox.add(MESSAGE.failed, id, failure);
  }

  #reportHandlerFailure({ link }: ClientLink, failure: number, cause: unknown): void {
    const { counters, logger, service } = this.#context;
    counters.handledFailed++;
    const message = failure === FAILURE.threw ? "a service's handler threw" : "a service's reply could not be sent";
    logger.warn({ service: service.name, peer: UniqueId.short(link.remoteId), cause }, message);
  }

  #releaseCall(running: RunningCall, client: ClientLink): void {
    if (running.state === "queued") this.#backlog.delete(running);
    else this.#running.delete(running);
    client.calls.delete(running.id);
    if (running.state === "queued" || running.state === "awaited") client.awaited--;
    else if (running.state === "stuck") this.#adjustStuckCount(-1);
    this.#slots.release(running.memory);
    this.#links.closeIfDrained(client);
    if (this.#isClosing) this.#waits.notify();
  }

  // ── Deadlines ──

  #abortCallsOfClient(client: ClientLink, why: string): void {
    for (const running of client.calls.values()) this.#abortCall(running, client, why);
  }

  #abortCall(running: RunningCall, client: ClientLink, why: string, name = "AbortError"): void {
    if (running.state === "queued") {
      client.outbox.add(MESSAGE.aborted, running.id);
      return this.#releaseCall(running, client);
    }
    if (running.state !== "awaited") return;
    running.state = "aborted";
    running.dueMs = this.#alarm.nowMs + LIMITS.handlerStuckAfterMs;
    client.awaited--;
    this.#alarm.setBy(running.dueMs);
    this.#asyncContext.run(() => running.call.abort(new DOMException(why, name)));
    this.#links.closeIfDrained(client);
  }

  #expireCall(running: RunningCall, client: ClientLink): void {
    this.#abortCall(running, client, "the call's deadline passed", "TimeoutError");
  }

  #expireDueCalls(nowMs: number): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [running, client] of this.#running) {
      if (running.dueMs > nowMs) nextMs = Math.min(nextMs, running.dueMs);
      else if (running.state === "awaited") this.#expireCall(running, client);
      else {
        running.state = "stuck";
        running.dueMs = Number.POSITIVE_INFINITY;
        this.#adjustStuckCount(1);
      }
    }
    this.#waits.notify();
    return nextMs;
  }

  #adjustStuckCount(change: number): void {
    const { problems, service } = this.#context;
    this.#stuck += change;
    if (this.#scope.isClosed) return;
    if (this.#stuck === 0) return problems.end("handler-stuck", service.name);
    const message = `handlers of service \`${service.name}\` are still running ${LIMITS.handlerStuckAfterMs / 1_000} seconds after their calls were aborted, and each keeps one of its ${this.#options.concurrency} slots; pass \`call.signal\` to everything that the handler awaits`;
    problems.begin("handler-stuck", service.name, message, { fields: { stuck: this.#stuck } });
  }

  // ── Closing ──

  /**
   * Stops taking calls, and resolves when the handlers that are running now have returned or are stuck.
   *
   * @param which - `remote` still takes calls from this node, because the running handlers may need them
   */
  async drain(which: "remote" | "all"): Promise<void> {
    this.#isClosing = true;
    this.#links.drainAll(which);
    // A handler may close its own server, and is only registered once it has returned a promise.
    await undefined;
    const left = [...this.#running.keys()];
    const isOver = (running: RunningCall): boolean => running.state === "stuck" || !this.#running.has(running);
    const watch = watchForDeadlock(
      this.#scope,
      () => this.#running.size,
      () => this.#warn(DEADLOCK.close),
    );
    await this.#waits.until(() => {
      while (left.length > 0 && isOver(left.at(-1) as RunningCall)) left.pop();
      return left.length === 0 || this.#isGivenUp ? true : undefined;
    });
    watch.cancel();
  }

  #warn(messageOf: (name: string) => string): void {
    const { logger, service } = this.#context;
    logger.warn({ service: service.name }, messageOf(service.name));
  }

  /** Aborts the running calls, ends the wait for their handlers, and limits the wait for slow readers. */
  giveUp(): void {
    this.#isGivenUp = true;
    for (const client of this.#links.all) this.#links.hurry(client);
    this.#links.drainAll("all");
    for (const [running, client] of this.#running) this.#abortCall(running, client, "the server is closed");
    this.#waits.notify();
  }

  /** Call it after `drain("all")`. Resolves when the replies are flushed. */
  async close(): Promise<void> {
    await this.#links.close();
    if (this.#running.size > 0) this.#warn(DEADLOCK.abandoned);
    if (this.#stuck > 0) this.#context.problems.end("handler-stuck", this.#context.service.name);
    await this.#scope.close();
  }
}

/** Whether an error is `reason`, or has it in its chain of causes. */
function isCausedBy(error: unknown, reason: unknown): boolean {
  let link = error;
  try {
    // A chain may be circular.
    for (let left = 16; left > 0 && link !== reason && isError(link); left--) link = link.cause;
  } catch {
    return false;
  }
  return link === reason;
}
