import {
  CallMap,
  type Env,
  LIMITS,
  type MosaikError,
  mosaikError,
  orAborted,
  queueMicrotask,
  SHUTDOWN,
  type Timer,
  tryWithin,
  whenAborted,
} from "../../env/index.ts";
import { OPERATION_TYPES } from "../state/index.ts";
import { ReadyWrites, type RoomChecks } from "./ready-writes.ts";
import { isCheckedAdd } from "./sum-guards.ts";
import { encodedBytesMax } from "./write-helpers.ts";
import {
  CallIndex,
  type CallKeys,
  canConflict,
  keysOf,
  keysOfRerun,
  type OrderedCall,
  type OrderedRequest,
} from "./write-order.ts";

/** What a waiting call counts in addition to its command, so that small writes are bounded too. */
const CALL_BYTES = 1_024;
/** Not every command that frees room reports that here. */
const RECHECK_MS = 20;
/** How long a release waits for the writes under its lock. That outlasts the place of a dead process in the line. */
const RELEASE_MS = 5_000;
/** What a closing member sends even if its link is backlogged. Its releases follow, two seconds later at 2 Mbit/s. */
const FLUSH_BYTES = 512 * 1_024;

/** A wait ends at `lastUs` on the monotonic clock, or when `signal` aborts. */
export interface WaitLimit {
  readonly lastUs: number;
  readonly signal: AbortSignal | undefined;
}

/** The writes of one request of a remote session. */
export interface RemoteWrites extends Pick<OrderedRequest, "operations"> {
  readonly bytes: number;
}

export interface WriteQueueOptions extends RoomChecks {
  readonly env: Env;
  /** The order of the call's place in the group's line. Undefined if it has none. */
  readonly placeOf: (number: number) => number | undefined;
  /** Gives up that place, if there is one. */
  readonly leaveLine: (number: number) => void;
}

interface Call extends OrderedCall {
  readonly request: OrderedRequest;
  /** The call was computed from reads, so any attempt may have to be repeated. */
  readonly canConflict: boolean;
  /** It has increments that the group may send back: see `SumGuards`. */
  readonly isGuarded: boolean;
  /** The size of its command, if it was admitted to wait. */
  bytes: number;
  /** What it counts toward the limit. */
  countedBytes: number;
  /** An attempt is in flight. */
  isSent: boolean;
  /** The call has waited for another call to the same keys. */
  wasBlocked: boolean;
  /** An attempt was rejected, so its keys are contended. */
  wasRejected: boolean;
  /** The call has given up its place in the line, although the replica may still show it. */
  hasLeftLine: boolean;
  /** A later write to one of its keys may have been applied. */
  isOvertaken: boolean;
  /** Set while its next attempt waits here. */
  attempt: { readonly send: () => void; readonly fail: (error: unknown) => void } | undefined;
  /** The calls to check again once this one is sent, is rejected or ends. */
  readonly blocked: Call[];
  readonly onEnd: (() => void)[];
}

/**
 * Decides when a write may be sent: once the window has room, and once it cannot change places with another write of
 * this process to the same key.
 *
 * Commands apply in the order in which they are sent, so calls are pipelined until one has to be retried. The group's
 * line then stops the later writes to its keys that are already in flight, and this class stops the rest:
 * - A call waits for the earlier overlapping calls that are unsent or were rejected, and for those that are certain to
 *   make it conflict.
 * - A call waits for the earlier guarded increments in flight, unless it is guarded too and so depends on their sums.
 * - A retry waits for the later overlapping calls that are in flight, and fails if one of them was applied.
 *
 * A plain write that is sent immediately costs nothing here. It is tracked only once some call has to be retried: see
 * `adopt`.
 */
export class WaitingWrites {
  readonly #options: WriteQueueOptions;
  readonly #calls = new CallMap<number, Call>();
  /** The calls that later ones wait for. */
  readonly #blocking = new CallIndex<Call>("claims");
  readonly #sent = new CallIndex<Call>("footprint");
  /** The calls in flight that change what they have read. */
  readonly #changing = new CallIndex<Call>("claims");
  /** The guarded calls in flight. */
  readonly #guarded = new CallIndex<Call>("claims");
  readonly #ready: ReadyWrites<Call>;
  #bytes = 0;
  #isScheduled = false;
  #recheck: Timer | undefined;
  /** What is left of `FLUSH_BYTES`, once the member closes. */
  #flushBytes = 0;
  #isClosed = false;

  constructor(options: WriteQueueOptions) {
    this.#options = options;
    const room = { hasRoom: options.hasRoom, isBacklogged: () => this.#flushBytes <= 0 && options.isBacklogged() };
    this.#ready = new ReadyWrites(room, (call) => this.#earlierBlocker(call) !== undefined);
  }

  get isEmpty(): boolean {
    return this.#calls.size === 0;
  }

  /** A new write has to wait, whatever its keys are. */
  get lacksRoom(): boolean {
    return !this.#ready.isEmpty || !this.#options.hasRoom() || this.#options.isBacklogged();
  }

  /**
   * Admits a new call. Renewals, releases and expiry never wait here.
   *
   * @param isHeld - it has to wait in any case
   * @returns false if the caller must send it now, and true if it must go through `wait`
   * @throws `overloaded` if it would have to wait, and the queue is full
   */
  admit(number: number, request: OrderedRequest, isHeld: boolean): boolean {
    const lacksRoom = isHeld || this.lacksRoom;
    const mayConflict = canConflict(request);
    const isGuarded = request.operations.some(isCheckedAdd);
    if ((!lacksRoom && !mayConflict && !isGuarded && this.isEmpty) || isUrgent(request)) return false;
    const isFull = this.#bytes >= LIMITS.waitingWritesBytesMax;
    if (lacksRoom && isFull) throw notApplied(FULL, request);
    const keys = keysOf(request);
    if (!lacksRoom && this.#earlierBlocker({ number, keys, isGuarded }) === undefined) {
      if (mayConflict || isGuarded) this.#markSent(this.#track(number, request, keys));
      return false;
    }
    if (isFull) throw notApplied(FULL, request);
    const call = this.#track(number, request, keys);
    call.wasBlocked = mayConflict && this.#earlierBlocker(call) !== undefined;
    for (const steps of [request.operations, request.preconditions ?? []])
      for (const step of steps) call.bytes += encodedBytesMax(step);
    call.countedBytes = CALL_BYTES + call.bytes;
    this.#bytes += call.countedBytes;
    this.#blocking.add(call);
    return true;
  }

  /** Tracks a call that is in flight, because a write before or after it has to be retried. */
  adopt(number: number, request: OrderedRequest): void {
    if (this.#calls.has(number) || isUrgent(request)) return;
    this.#markSent(this.#track(number, request, keysOf(request)));
  }

  /**
   * Whether the call takes a place in the line at its first conflict, so that the later writes in flight queue behind
   * it.
   */
  queuesAtOnce(number: number): boolean {
    return this.#calls.get(number)?.keys.isRewrite === true;
  }

  /**
   * Calls `send` once the call's next attempt may go.
   *
   * @param send - its argument is true if the call has waited for others, which have probably changed what it read
   * @throws `overloaded` at `lastUs`, or if the call was overtaken; the reason of `signal`; `closed`
   */
  wait<T>(number: number, { lastUs, signal }: WaitLimit, send: (wasBlocked: boolean) => Promise<T>): Promise<T> {
    const { env, leaveLine } = this.#options;
    const call = this.#calls.get(number);
    if (call === undefined) return send(false);
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      if (this.#isClosed) throw closedBeforeSending();
      const stop = (): void => {
        call.attempt = undefined;
        this.#ready.delete(call);
        timer.cancel();
        stopListening();
      };
      const fail = (error: unknown): void => {
        stop();
        leaveLine(number);
        reject(error);
      };
      const go = (): void => {
        stop();
        resolve(send(call.wasBlocked));
      };
      const leftMs = Math.max(0, (lastUs - env.clock.monotonicUs()) / 1_000);
      const timer = env.after(leftMs, () => fail(notApplied(TIMED_OUT, call.request)));
      const stopListening = whenAborted(signal, fail);
      call.attempt = { send: go, fail };
      this.#ready.add(call);
      this.#schedule();
    });
  }

  /**
   * Like `wait`, for a remote session's writes. They wait for room and for this process's earlier writes to their keys,
   * but no call waits for them. The gateway limits their memory.
   */
  waitForRoom<T>(number: number, writes: RemoteWrites, limit: WaitLimit, send: () => Promise<T>): Promise<T> {
    const request = { operations: writes.operations, remoteRequest: writes };
    this.#track(number, request, keysOf(request)).bytes = writes.bytes;
    return this.wait(number, limit, send).finally(() => this.end(number));
  }

  /** A transaction that runs again may use other keys, and later calls have to wait for those too. */
  onRebuilt(number: number, request: OrderedRequest): void {
    const call = this.#calls.get(number);
    if (call?.canConflict !== true) return;
    this.#blocking.delete(call);
    this.#markAnswered(call);
    call.keys = keysOfRerun(call, request);
    this.#markSent(call);
  }

  /** The attempt may have been rejected, so later calls wait from now on. */
  onDoubt(number: number): void {
    const call = this.#calls.get(number);
    if (call !== undefined) this.#blocking.add(call);
  }

  /** The attempt had no effect, and another one will follow. */
  onRejected(number: number): void {
    const call = this.#calls.get(number);
    if (call === undefined) return;
    call.wasRejected = true;
    call.hasLeftLine = false;
    this.#blocking.add(call);
    this.#markAnswered(call);
    this.#wake(call);
  }

  /** The attempt was applied, or may have been. */
  onApplied(number: number): void {
    const call = this.#calls.get(number);
    if (call === undefined) return;
    this.#blocking.forEachOverwritten(call, markOvertaken);
    this.#sent.forEachOverwritten(call, markOvertaken);
  }

  /** Must be called at the end of every call, because even an untracked one frees room. */
  end(number: number): void {
    if (this.isEmpty) return;
    this.#schedule();
    const call = this.#calls.get(number);
    if (call === undefined) return;
    this.#calls.delete(number);
    this.#blocking.delete(call);
    this.#markAnswered(call);
    this.#bytes -= call.countedBytes;
    this.#wake(call);
    for (const resolve of call.onEnd) resolve();
  }

  /**
   * Resolves when a release may follow the calls that were made after call `heldAfter`. Undefined if it may follow them
   * now.
   *
   * @param isContended - calls have recently waited in the group's line, so even a plain write in flight may have to be
   * sent again
   */
  beforeRelease(heldAfter: number, isContended: boolean): Promise<unknown> | undefined {
    const calls = [...this.#calls.values()].filter(
      ({ number, request }) => number > heldAfter && !request.remoteRequest,
    );
    const isFinal = (call: Call): boolean => call.isSent && !call.canConflict && !call.isGuarded && !isContended;
    return calls.every(isFinal) ? undefined : this.#whenEnded(calls, RELEASE_MS);
  }

  /** Gives the waiting calls a second to finish, and then fails them. Undefined if none waits. */
  flush(): Promise<void> | undefined {
    this.#flushBytes = FLUSH_BYTES;
    this.#schedule();
    const calls = [...this.#calls.values()];
    if (calls.every(({ isSent, isGuarded }) => isSent && !isGuarded)) return undefined;
    return this.#whenEnded(calls, SHUTDOWN.release.writesMs).then(() => this.close());
  }

  close(): void {
    this.#isClosed = true;
    this.#recheck?.cancel();
    for (const { attempt } of this.#calls.values()) attempt?.fail(closedBeforeSending());
  }

  #whenEnded(calls: readonly Call[], timeoutMs: number): Promise<unknown> {
    const ended = Promise.all(calls.map(({ onEnd }) => new Promise<void>((resolve) => onEnd.push(resolve))));
    return tryWithin(this.#options.env, { timeoutMs }, (signal) => orAborted(ended, signal));
  }

  #track(number: number, request: OrderedRequest, keys: CallKeys): Call {
    const call: Call = {
      number,
      request,
      keys,
      canConflict: canConflict(request),
      isGuarded: request.operations.some(isCheckedAdd),
      bytes: 0,
      countedBytes: 0,
      isSent: false,
      wasBlocked: false,
      wasRejected: false,
      hasLeftLine: false,
      isOvertaken: false,
      attempt: undefined,
      blocked: [],
      onEnd: [],
    };
    this.#calls.set(number, call);
    return call;
  }

  #markSent(call: Call): void {
    call.isSent = true;
    this.#sent.add(call);
    if (call.isGuarded) this.#guarded.add(call);
    if (call.canConflict && call.request.operations.length > 0) this.#changing.add(call);
    if (call.canConflict && call.wasRejected) this.#blocking.add(call);
    else {
      this.#blocking.delete(call);
      this.#wake(call);
    }
  }

  #markAnswered(call: Call): void {
    call.isSent = false;
    this.#sent.delete(call);
    if (call.isGuarded) this.#guarded.delete(call);
    this.#changing.delete(call);
  }

  #wake({ blocked }: Call): void {
    if (blocked.length === 0) return;
    for (const call of blocked.splice(0)) if (call.attempt !== undefined) this.#ready.add(call);
    this.#schedule();
  }

  #earlierBlocker({ number, keys, isGuarded }: OrderedCall & Pick<Call, "isGuarded">): Call | undefined {
    return (
      this.#blocking.lastBefore(keys.footprint, number) ??
      this.#changing.lastBefore(keys.reads, number) ??
      (isGuarded ? undefined : this.#guarded.lastBefore(keys.footprint, number))
    );
  }

  /** Attempts run the application's functions, so they must not start while the member notifies its listeners. */
  #schedule(): void {
    if (this.#isScheduled || this.#ready.isEmpty) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      for (let call = this.#ready.take(); call !== undefined; call = this.#ready.take()) this.#tryToSend(call);
      this.#isScheduled = false;
      if (this.#ready.isEmpty) return;
      this.#recheck ??= this.#options.env.after(RECHECK_MS, () => {
        this.#recheck = undefined;
        this.#schedule();
      });
    });
  }

  #tryToSend(call: Call): void {
    const { number, keys, attempt } = call;
    if (call.isOvertaken) return attempt?.fail(notApplied(OVERTAKEN, call.request));
    const earlier = this.#earlierBlocker(call);
    this.#stayBehind(call, earlier ?? this.#sent.lastBefore(keys.claims, number));
    const latest = this.#sent.lastBefore(keys.claims, Number.POSITIVE_INFINITY);
    const blocker = earlier ?? ((latest?.number ?? 0) > number ? latest : undefined);
    if (blocker !== undefined) {
      call.wasBlocked = call.canConflict;
      blocker.blocked.push(call);
      return;
    }
    this.#markSent(call);
    if (this.#flushBytes > 0) this.#flushBytes -= call.bytes;
    attempt?.send();
  }

  /** A place in the line that is ahead of the earlier call would block that call, or let this one overtake it. */
  #stayBehind(call: Call, earlier: Call | undefined): void {
    if (earlier === undefined || call.hasLeftLine) return;
    const { placeOf, leaveLine } = this.#options;
    const own = placeOf(call.number);
    if (own === undefined || (!earlier.hasLeftLine && (placeOf(earlier.number) ?? own) < own)) return;
    call.hasLeftLine = true;
    leaveLine(call.number);
  }
}

/**
 * Any other transaction has no place in the line after its first conflict, so it is overtaken in ordinary use, and must
 * still succeed.
 */
function markOvertaken(call: Call): void {
  call.isOvertaken ||= !call.canConflict || call.keys.isRewrite;
}

function isUrgent({ operations, preconditions = [] }: OrderedRequest): boolean {
  return OPERATION_TYPES.isUrgent({ operations, preconditions });
}

const FULL = `${LIMITS.waitingWritesBytesMax} bytes of writes are already waiting in this process, so the call had no effect: await earlier writes first`;
const TIMED_OUT =
  "the call timed out behind earlier writes of this process, and had no effect: await those first, or raise `timeoutMs`";
const OVERTAKEN =
  "the call lost its turn at a contended key, and had no effect because a later write of this process to that key may have been applied";

function notApplied(text: string, { values = [] }: OrderedRequest): MosaikError {
  return mosaikError("overloaded", text, { outcome: "not-applied", hidden: { rejected: values } });
}

export function closedBeforeSending(): MosaikError {
  return mosaikError("closed", "the group was closed before the write was sent", { outcome: "not-applied" });
}
