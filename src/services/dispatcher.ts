import type { AdmissionRule } from "../discovery/index.ts";
import { atEndOfTurn, CapturedContext, LIMITS, mosaikError, type Scope } from "../env/index.ts";
import type { PeerId } from "../identity/index.ts";
import { asyncSchemaHint, tryValidate } from "../wire/index.ts";
import { errorOf, isTimeout, noReply, noServer, tooFewServers } from "./call-errors.ts";
import type { ServiceContext } from "./context.ts";
import { DeadlineTimer } from "./deadline-timer.ts";
import { StallDetector } from "./event-loop-block-detector.ts";
import { FAILURE, MESSAGE, type MessageReader } from "./messages.ts";
import { CallQueue, type OutgoingCall } from "./outgoing-call.ts";
import { isAwaited, type ServerLink, ServerLinks } from "./server-links.ts";

/** How often an idempotent call is sent again after its link broke or its server became unresponsive. */
const REPEATS_MAX = 2;

/**
 * Takes the calls of one client to servers, and ends each exactly once.
 *
 * A call returns to the queue in only two ways. `#requeueUnstarted` needs the server's word that the call did not
 * start. `#retryCall` has no such proof, so it takes only idempotent calls.
 *
 * An unresponsive server keeps a call that is repeated (`others`), and the first answer wins. A call is queued only
 * while all its `others` are unresponsive, so it is never sent twice on one link.
 *
 * Under steady overload, strict order would start every call just before its deadline, and none would succeed. A client
 * therefore sends the oldest call that has enough time left, and a server returns a call that has nearly used up its
 * time.
 */
export class Dispatcher {
  readonly links: ServerLinks;
  readonly alarm: DeadlineTimer;
  readonly #context: ServiceContext;
  readonly #wakeUp: StallDetector;
  /** Set while calls wait for the trial of an ejected server. */
  readonly #trialAlarm: DeadlineTimer;
  /** The calls that wait, by `to`, so that a call for an absent server delays no others. No queue is empty. */
  readonly #queues = new Map<PeerId | undefined, CallQueue>();
  /** Links with open calls, or that may get some. */
  readonly #used = new Set<ServerLink>();
  /** The reply schema runs in the async context of `connect`. A link has that of an unrelated caller. */
  readonly #asyncContext = new CapturedContext();
  /** The number of calls that have not ended, and the size of their requests. */
  open = 0;
  openBytes = 0;
  /** The number of calls in `#queues`. */
  waiting = 0;
  /** A moving average of the time that calls spend at a server. Only measured while calls wait. */
  #typicalMs = 0;
  /** The number of calls so far. */
  #added = 0;
  /** Calls wait while the client's `onlineWhen` is not met. */
  #isHeld = false;

  constructor(context: ServiceContext, scope: Scope, require: AdmissionRule, onChange: () => void) {
    this.#context = context;
    this.alarm = new DeadlineTimer(context.env.clock, scope, (nowMs) => this.#expireDueCalls(nowMs));
    this.#wakeUp = new StallDetector(scope, this.alarm, () => this.#sendWaitingCalls());
    this.#trialAlarm = new DeadlineTimer(context.env.clock, scope, () => {
      this.#sendWaitingCalls();
      return Number.POSITIVE_INFINITY;
    });
    this.links = new ServerLinks({
      ...{ context, scope, require, onChange },
      onMessage: (server, message) => this.#onMessage(server, message),
      onRoom: () => this.#sendWaitingCalls(),
      onSilent: (server) => this.#onUnresponsive(server),
      onResponsive: (server) => this.#onResponsive(server),
      onClosed: (server) => this.#onClosed(server),
    });
  }

  add(call: OutgoingCall, nowMs: number): void {
    this.open++;
    this.#added++;
    this.openBytes += call.request.length;
    this.alarm.setBy(call.deadlineMs);
    this.links.use();
    const server = this.waiting === 0 && !this.#wakeUp.isBehind(nowMs) ? this.#chooseServer(call.to, nowMs) : undefined;
    if (server !== undefined) return this.#sendCall(call, server, nowMs);
    this.#enqueueCall(call);
    this.#sendWaitingCalls();
  }

  hold(isHeld: boolean): void {
    const isReleased = this.#isHeld && !isHeld;
    this.#isHeld = isHeld;
    // The frames that follow a server's return come first, because it may be closing.
    if (isReleased) atEndOfTurn(() => this.#sendWaitingCalls());
  }

  /**
   * Ends a call before its answer, and aborts its handler.
   *
   * @param why - completes "got no reply because"
   * @param unsent - the error if the call provably did not start
   */
  abandon(call: OutgoingCall, why: string, unsent: () => unknown, cause?: unknown): void {
    const { server } = call;
    if (server === undefined) this.#dequeueCall(call);
    else {
      this.#cancelOnServer(call, server);
      if (isTimeout(cause) || call.deadlineMs <= this.alarm.nowMs) this.#countFailure(server);
    }
    const peer = server?.id ?? call.lostAt;
    this.#endCall(call, false, peer === undefined ? unsent() : noReply(this.#context, peer, why, cause));
  }

  /** All calls that have not ended. */
  get calls(): readonly OutgoingCall[] {
    const calls: OutgoingCall[] = [];
    for (const server of this.#used)
      for (const call of server.calls.values()) if (call?.server === server) calls.push(call);
    for (const { first } of this.#queues.values())
      for (let call = first; call !== undefined; call = call.next) calls.push(call);
    return calls;
  }

  #cancelOnServer(call: OutgoingCall, server: ServerLink): void {
    server.calls.set(call.id, undefined);
    server.outbox.add(MESSAGE.cancel, call.id, call.deadlineMs <= this.alarm.nowMs ? 1 : 0);
  }

  #endCall(call: OutgoingCall, isReply: boolean, result: unknown): void {
    if (call.others !== undefined) for (const other of call.others) this.#cancelOnServer(call, other);
    this.open--;
    this.openBytes -= call.request.length;
    if (this.waiting > 0 && call.server !== undefined)
      this.#typicalMs += (this.alarm.nowMs - call.sentMs - this.#typicalMs) / 8;
    call.end(isReply, result);
  }

  // ── Sending ──

  /**
   * A server that is due for a trial, or else the least busy one that is not ejected, and among those the nearest.
   * Undefined if none has room.
   */
  #chooseServer(to: PeerId | undefined, nowMs: number): ServerLink | undefined {
    if (this.#isHeld) return undefined;
    const { ready } = this.links;
    if (to !== undefined) return ready.find((server) => server.id === to && hasRoom(server));
    let lowestRate = 1;
    for (const server of ready) if (!isJammed(server)) lowestRate = Math.min(lowestRate, server.health.failureRate);
    let best: ServerLink | undefined;
    for (const server of ready) {
      if (!hasRoom(server)) continue;
      if (server.health.isTrialDue(nowMs, this.#added)) return server;
      if (!server.health.isEjected(lowestRate) && (best === undefined || isBetter(server, best))) best = server;
    }
    return best ?? this.#chooseEjectedServer(nowMs);
  }

  /**
   * For calls that would have to wait. They do not wait for further calls to make a trial due, because none may come.
   */
  #chooseEjectedServer(nowMs: number): ServerLink | undefined {
    for (const server of this.links.ready) {
      if (!hasRoom(server)) continue;
      const { health } = server;
      if (nowMs >= health.trialAtMs || (health.isDoubtful && !isAwaited(server))) return server;
      this.#trialAlarm.setBy(health.trialAtMs);
    }
    return undefined;
  }

  #sendCall(call: OutgoingCall, server: ServerLink, nowMs: number): void {
    const leftMs = Math.max(1, Math.ceil(call.deadlineMs - nowMs));
    server.health.onCall(nowMs, this.#added);
    if (server.granted !== undefined) server.granted--;
    if (server.lastCall === 0) this.#used.add(server);
    server.lastCall = call.id;
    server.calls.set(call.id, call);
    call.server = server;
    call.sentMs = nowMs;
    server.outbox.add(MESSAGE.call, call.id, Number.isSafeInteger(leftMs) ? leftMs : 0, call.request, call.metadata);
  }

  /** Sends waiting calls while servers have room. Then returns the reserved slots that are left. */
  #sendWaitingCalls(): void {
    while (this.waiting > 0) {
      const { nowMs } = this.alarm;
      if (this.#wakeUp.isBehind(nowMs)) return;
      let oldest: OutgoingCall | undefined;
      let chosen: ServerLink | undefined;
      for (const [to, queue] of this.#queues) {
        const server = this.#chooseServer(to, nowMs);
        const call = server && queue.pick(nowMs, this.#typicalMs);
        if (call !== undefined && (oldest === undefined || call.id < oldest.id)) [oldest, chosen] = [call, server];
      }
      if (oldest === undefined || chosen === undefined) break;
      if (oldest.deadlineMs <= nowMs) this.#expireCall(oldest);
      else {
        this.#dequeueCall(oldest);
        this.#sendCall(oldest, chosen, nowMs);
      }
    }
    for (const server of this.links.ready) {
      if (server.granted === undefined || server.granted === 0) continue;
      server.granted = undefined;
      server.outbox.add(MESSAGE.idle);
    }
  }

  #enqueueCall(call: OutgoingCall): void {
    const queue = this.#queues.get(call.to) ?? new CallQueue();
    this.#queues.set(call.to, queue);
    queue.add(call);
    call.server = undefined;
    this.waiting++;
  }

  #dequeueCall(call: OutgoingCall): void {
    const queue = this.#queues.get(call.to) as CallQueue;
    queue.remove(call);
    if (queue.first === undefined) this.#queues.delete(call.to);
    this.waiting--;
  }

  // ── Answers ──

  #onMessage(server: ServerLink, message: MessageReader): void {
    const { type, id } = message;
    if (type === MESSAGE.grant) {
      // A grant that crossed our `idle` is void.
      if (server.granted !== undefined) server.granted += message.number;
      return;
    }
    if (type === MESSAGE.drained) {
      for (const unanswered of [...server.calls.keys()]) this.#requeueUnstarted(server, unanswered);
      return;
    }
    const call = server.calls.get(id);
    if (type < MESSAGE.reply || type > MESSAGE.notStarted || (call === undefined && !server.calls.has(id))) {
      throw message.unexpected();
    }
    if (call === undefined && server.forgiven > 0) server.forgiven--;
    if (type === MESSAGE.notStarted) {
      if (server.granted === undefined) server.outbox.add(MESSAGE.wait);
      server.granted ??= 0;
      return this.#requeueUnstarted(server, id);
    }
    if (type === MESSAGE.aborted) {
      const why = "its deadline passed, the server shut down, or this client no longer matches the server's `require`";
      if (call !== undefined) this.#countFailure(server);
      return this.#retryOrFailCall(server, id, why);
    }
    // Decoded first: if that throws, the link closes with the call still on it.
    const isReply = type === MESSAGE.reply;
    const result = call && (isReply ? message.value() : errorOf(this.#context, server.id, call, message));
    server.calls.delete(id);
    if (call === undefined) return;
    if (isReply || type === MESSAGE.rejected) countSuccess(server);
    else if (type === MESSAGE.failed && message.number !== FAILURE.repliesUnread) this.#countFailure(server);
    if (call.server !== server) this.#reassignCallTo(server, call);
    if (isReply) this.#onReply(call, result);
    else this.#endCall(call, false, result);
  }

  #countFailure({ health }: ServerLink): void {
    health.onFailure(this.alarm.nowMs, this.#added);
  }

  #onReply(call: OutgoingCall, value: unknown): void {
    const { service } = this.#context;
    if (service.reply === undefined) return this.#endCall(call, true, value);
    const reply = this.#asyncContext.run(tryValidate, service.reply, value);
    if (reply.ok) return this.#endCall(call, true, reply.value);
    const message = `the reply from service \`${service.name}\` does not match this node's schema${asyncSchemaHint(reply.issues)}`;
    const init = { outcome: "applied", details: { issues: reply.issues }, hidden: { rejected: [value] } } as const;
    this.#endCall(call, false, mosaikError("schema-rejected", message, init));
  }

  /** Queues a call again that its server did not start. */
  #requeueUnstarted(server: ServerLink, id: number): void {
    const call = this.#detachCall(server, id);
    if (call !== undefined) this.#enqueueCall(call);
  }

  /** Removes a call from a server that will not answer it. Returns the call if it needs another server now. */
  #detachCall(server: ServerLink, id: number): OutgoingCall | undefined {
    const call = server.calls.get(id);
    server.calls.delete(id);
    if (call?.others === undefined) return call;
    call.others = call.others.filter((other) => other !== server);
    if (call.server !== server) return undefined;
    const responsive = call.others.find(({ link }) => !link.isSilent);
    if (responsive === undefined) return call;
    this.#reassignCallTo(responsive, call);
    return undefined;
  }

  /** Makes one of a call's `others` its server again. */
  #reassignCallTo(server: ServerLink, call: OutgoingCall): void {
    const previous = call.server;
    const others = (call.others ?? []).filter((other) => other !== server);
    if (previous === undefined) this.#dequeueCall(call);
    else if (previous.calls.has(call.id)) others.push(previous);
    call.others = others;
    call.server = server;
  }

  #onUnresponsive(server: ServerLink): void {
    for (const call of server.calls.values()) {
      if (call?.server !== server) continue;
      const responsive = call.others?.find(({ link }) => !link.isSilent);
      if (responsive !== undefined) this.#reassignCallTo(responsive, call);
      else if (this.#retryCall(server, call)) {
        call.others = [...(call.others ?? []), server];
        this.#countFailure(server);
      }
    }
    this.#sendWaitingCalls();
  }

  /** Withdraws the repeats that no other server has taken. */
  #onResponsive(server: ServerLink): void {
    for (const call of server.calls.values()) {
      if (call === undefined || call.server !== undefined) continue;
      this.#reassignCallTo(server, call);
      if (--call.losses === 0) call.lostAt = undefined;
    }
  }

  #onClosed(server: ServerLink): void {
    this.#used.delete(server);
    if (isAwaited(server)) this.#countFailure(server);
    for (const id of [...server.calls.keys()]) this.#retryOrFailCall(server, id, "the connection broke");
    this.#sendWaitingCalls();
  }

  /** Repeats or fails a call that may have run on this server, and will get no reply from it. */
  #retryOrFailCall(server: ServerLink, id: number, why: string): void {
    const call = this.#detachCall(server, id);
    if (call === undefined || this.#retryCall(server, call)) return;
    const other = call.others?.[0];
    if (other !== undefined) this.#reassignCallTo(other, call);
    else this.#endCall(call, false, noReply(this.#context, server.id, why));
  }

  /** Queues a call again that may have run on this server. Returns false if that is not allowed. */
  #retryCall(server: ServerLink, call: OutgoingCall): boolean {
    const { service, counters } = this.#context;
    if (!service.idempotent || call.losses >= REPEATS_MAX) return false;
    call.losses++;
    call.lostAt = server.id;
    counters.callsRepeated++;
    this.#enqueueCall(call);
    return true;
  }

  // ── Deadlines ──

  #expireDueCalls(nowMs: number): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const call of this.calls) {
      if (call.deadlineMs <= nowMs) this.#expireCall(call);
      else nextMs = Math.min(nextMs, call.deadlineMs);
    }
    // A pass visits every open call, so with thousands of them the passes are a few milliseconds apart.
    return Math.max(nextMs, nowMs + this.open / 1_000);
  }

  #expireCall(call: OutgoingCall): void {
    const { links } = this;
    const hasServer = call.server !== undefined || (call.others?.length ?? 0) > 0;
    this.abandon(call, hasServer ? "its deadline passed" : "the connection broke", () => {
      if (this.#isHeld && links.ready.length > 0) return tooFewServers(this.#context, links.ready.length);
      const isBusy = links.ready.some(({ id }) => call.to === undefined || call.to === id);
      return noServer(this.#context, isBusy ? "busy" : links.isDenied(call.to) ? "not-allowed" : "none", call.to);
    });
  }
}

function hasRoom({ calls, concurrency, granted, link, outbox }: ServerLink): boolean {
  return calls.size < Math.min(concurrency, LIMITS.openCallsMax) && granted !== 0 && link.isOpen && !outbox.isFull;
}

/**
 * Whether handlers that outlived their calls hold all slots. The server's failure rate then stands still, however low
 * it is.
 */
function isJammed(server: ServerLink): boolean {
  return server.health.hasLastFailed && server.calls.size >= server.concurrency && !isAwaited(server);
}

function countSuccess(server: ServerLink): void {
  if (server.health.onSuccess())
    server.forgiven = [...server.calls.values()].filter((call) => call === undefined).length;
}

function isBetter(a: ServerLink, b: ServerLink): boolean {
  const extraLoad = a.calls.size - a.forgiven - (b.calls.size - b.forgiven);
  if (extraLoad !== 0) return extraLoad < 0;
  return a.rttMs === b.rttMs ? a.lastCall < b.lastCall : a.rttMs < b.rttMs;
}
