import type { AdmissionRule, Peer, PeerCount } from "../discovery/index.ts";
import {
  allowUnhandled,
  badOption,
  bindMethods,
  Closer,
  checkOptionsIfAny,
  checkTimeout,
  checkWait,
  DEADLINE,
  type Deadline,
  isClosedOrAborted,
  kindOf,
  LIMITS,
  limitWait,
  MosaikError,
  mosaikError,
  requireCalls,
  Scope,
  showAs,
  whenAborted,
} from "../env/index.ts";
import type { PeerId, UniqueId } from "../identity/index.ts";
import { COUNT_FIELDS, OnlineState } from "../matching/index.ts";
import { type CallTrace, callTracer, type Span, validTraceContext } from "../tracing/index.ts";
import { isTimeout } from "./call-errors.ts";
import type { ServiceContext } from "./context.ts";
import { Dispatcher } from "./dispatcher.ts";
import { encodeMetadata, NOTHING } from "./messages.ts";
import type { OutgoingCall } from "./outgoing-call.ts";
import type { ServerLinks } from "./server-links.ts";
import type { ServiceClient } from "./types.ts";
import { encodeValue } from "./value-encoding.ts";

type CallOptions = Parameters<ServiceClient<unknown, unknown>["call"]>[1];
const CALL_OPTIONS = [...DEADLINE, "to"] as const;
const UNSERVED: ReadonlySet<string> = new Set(["call-failed", "no-reply", "no-server", "overloaded"]);

export interface ClientOptions {
  readonly require: AdmissionRule;
  readonly timeoutMs: number;
  /** Default: one server. */
  readonly onlineWhen: PeerCount | undefined;
}

/** The state of a client, as plain JSON. */
export interface ClientReport {
  readonly name: string;
  /** Calls that have not ended, and those among them that wait for a server. */
  readonly open: number;
  readonly waiting: number;
  /** The servers that take calls. */
  readonly ready: readonly PeerId[];
  readonly servers: ReturnType<ServerLinks["inspect"]>;
}

/** The result of `connect`. It validates calls and hands them to its `Dispatcher`. */
export class LocalClient implements ServiceClient<unknown, unknown> {
  readonly closed: Promise<MosaikError | undefined>;
  readonly when: ServiceClient<unknown, unknown>["when"];
  readonly #context: ServiceContext;
  readonly #timeoutMs: number;
  readonly #scope: Scope;
  readonly #dispatcher: Dispatcher;
  readonly #onlineState: OnlineState;
  #nextId = 1;
  readonly #closer: Closer;

  constructor(context: ServiceContext, { require, timeoutMs, onlineWhen }: ClientOptions) {
    this.#context = context;
    this.#timeoutMs = timeoutMs;
    this.#scope = new Scope(context.env, context.onBug);
    const onChange = (): void => {
      this.#onlineState.update();
      if (onlineWhen !== undefined) this.#dispatcher.hold(!this.isOnline);
    };
    this.#dispatcher = new Dispatcher(context, this.#scope, require, onChange);
    this.#onlineState = new OnlineState({
      whose: `the client of \`${context.service.name}\``,
      onlineWhen: onlineWhen ?? { minimumOf: 1 },
      connected: () => this.servers.map((peer) => ({ peer })),
      measure: () => this.#dispatcher.links.measure(),
    });
    onChange();
    const { env } = context;
    const { subscribed, online: meetsOnlineWhen, offline } = this.#onlineState.when;
    const online = async (rule: PeerCount & Deadline): Promise<void> => {
      if (typeof rule === "number") throw badOption("rule", `must be an object: \`{ minimumOf: ${rule} }\``);
      checkOptionsIfAny(rule, [...DEADLINE, ...COUNT_FIELDS]);
      const { signal: _signal, timeoutMs: _timeoutMs, ...count } = rule;
      const hasRule = Object.values(count).some((value) => value !== undefined);
      await limitWait(env, { method: "client.when.online" }, rule, (signal) =>
        hasRule ? subscribed({ ...count, signal }) : meetsOnlineWhen({ signal }),
      );
    };
    const untilOffline = async (wait: Deadline): Promise<void> => {
      checkWait(wait);
      await limitWait(env, { method: "client.when.offline" }, wait, (signal) => offline({ signal }));
    };
    this.when = requireCalls({
      online: (rule: PeerCount & Deadline = {}) => allowUnhandled(online(rule), rule?.signal),
      offline: (wait: Deadline = {}) => allowUnhandled(untilOffline(wait), wait?.signal),
    });
    this.#closer = new Closer(env);
    this.closed = this.#closer.closed;
    bindMethods(this);
    showAs(this, () => LocalClient.inspect(this));
  }

  /** Static, so that applications do not see it. */
  static inspect(client: LocalClient): ClientReport {
    const { open, waiting, links } = client.#dispatcher;
    const ready = links.ready.map(({ id }) => id);
    return { name: client.#context.service.name, open, waiting, ready, servers: links.inspect() };
  }

  /** The name of the client's service, if no server takes its calls. */
  static nameIfWithoutServer(client: LocalClient): string | undefined {
    return client.#dispatcher.links.ready.length === 0 ? client.#context.service.name : undefined;
  }

  static serviceOf(client: LocalClient): UniqueId {
    return client.#context.id;
  }

  get isOnline(): boolean {
    return this.#onlineState.isOnline;
  }

  get servers(): readonly Peer[] {
    return this.#dispatcher.links.peers;
  }

  call(request: unknown, options?: CallOptions): Promise<unknown> {
    return callTracer.isActive ? this.#callTraced(request, options) : this.#startCall(request, options);
  }

  #callTraced(request: unknown, options: CallOptions): Promise<unknown> {
    const message = { service: this.#context.service.name, traceContext: {} };
    return callTracer.trace(message, (span) => this.#startCall(request, options, span));
  }

  /** Every call starts here, and ends in `end`. */
  #startCall(request: unknown, options: CallOptions, span?: Span<CallTrace>): Promise<unknown> {
    const { counters } = this.#context;
    let resolve: (reply: unknown) => void;
    let reject: (error: unknown) => void;
    const promise = new Promise((onReply, onError) => {
      resolve = onReply;
      reject = onError;
    });
    let stopListening: (() => void) | undefined;
    const { nowMs } = this.#dispatcher.alarm;
    let pending: OutgoingCall | undefined;
    const end = (isReply: boolean, result: unknown): void => {
      stopListening?.();
      counters.calls++;
      if (pending !== undefined) counters.callDurations.end(nowMs * 1_000);
      if (span !== undefined) {
        span.message.server = pending?.server?.id ?? pending?.lostAt;
        if (isReply) span.succeed();
        else span.fail(result);
      }
      if (isReply) return resolve(result);
      counters.callsFailed++;
      const code = MosaikError.is(result) ? result.code : "aborted";
      counters.callErrors.set(code, (counters.callErrors.get(code) ?? 0) + 1);
      const isAborted = options?.signal?.aborted === true;
      // A request that this node's own schema rejects is the caller's mistake, and is never sent.
      const isMismatch = code === "schema-rejected" && pending !== undefined;
      const isUnserved = isAborted
        ? isTimeout(options?.signal?.reason) && pending !== undefined
        : isMismatch || UNSERVED.has(code);
      if (isUnserved && !this.#scope.isClosed) {
        counters.callsUnserved++;
        counters.wasSchemaMismatch = isMismatch;
      }
      // A call that the application itself ended, or that hit a limit, is no unhandled rejection. Commands differ: see
      // `allowUnhandled`.
      const isEnded = isAborted || this.#scope.isClosed || isClosedOrAborted(result, undefined);
      if (isEnded || MosaikError.is(result, "overloaded")) promise.catch(() => {});
      reject(result);
    };
    try {
      const call = this.#buildOutgoingCall(request, options, nowMs, end, span);
      pending = call;
      if (options?.signal !== undefined) {
        stopListening = whenAborted(options.signal, (reason) =>
          this.#dispatcher.abandon(call, "its signal aborted", () => reason, reason),
        );
      }
      this.#dispatcher.add(call, nowMs);
    } catch (error) {
      end(false, error);
    }
    return promise;
  }

  #buildOutgoingCall(
    value: unknown,
    options: CallOptions,
    nowMs: number,
    end: OutgoingCall["end"],
    span: Span<CallTrace> | undefined,
  ): OutgoingCall {
    if (options !== undefined) checkCall(options);
    const timeoutMs = options?.timeoutMs === undefined ? this.#timeoutMs : checkTimeout(options.timeoutMs);
    const { service } = this.#context;
    const { open, openBytes } = this.#dispatcher;
    if (open >= LIMITS.openCallsMax || openBytes >= LIMITS.openCallsBytesMax) {
      const message = `${open} calls (${openBytes} bytes) of \`${service.name}\` are already open on this client; await some before making more`;
      throw mosaikError("overloaded", message, { outcome: "not-applied", hidden: { rejected: [value] } });
    }
    const request = encodeValue(service, "request", value);
    if (span !== undefined) span.message.requestBytes = request.length;
    // Checked last, because a schema or a getter of the request may abort the signal or close the client.
    if (options?.signal?.aborted === true) throw options.signal.reason;
    if (this.#scope.isClosed) throw this.#closedError();
    return {
      id: this.#nextId++,
      request,
      metadata: span === undefined ? NOTHING : encodeMetadata(validTraceContext(span.message.traceContext)),
      to: options?.to,
      timeoutMs,
      deadlineMs: nowMs + timeoutMs,
      end,
      server: undefined,
      others: undefined,
      sentMs: 0,
      losses: 0,
      lostAt: undefined,
      previous: undefined,
      next: undefined,
    };
  }

  close(wait: Deadline = {}): Promise<void> {
    return this.#closer.close(wait, () => this.#close());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    const error = this.#closedError();
    const tasks = this.#scope.close(error);
    for (const call of this.#dispatcher.calls) this.#dispatcher.abandon(call, "the client was closed", () => error);
    this.#onlineState.close();
    await Promise.all([tasks, this.#dispatcher.links.close()]);
  }

  #closedError(): MosaikError {
    return mosaikError("closed", `the client of \`${this.#context.service.name}\` is closed`, {
      outcome: "not-applied",
    });
  }
}

/** @throws `bad-option` */
function checkCall(options: NonNullable<CallOptions>): void {
  if (typeof options === "number") throw badOption("options", `must be an object: \`{ timeoutMs: ${options} }\``);
  checkOptionsIfAny(options, CALL_OPTIONS);
  const to: unknown = options?.to;
  if (to === undefined || (typeof to === "string" && /^[0-9a-f]{64}$/.test(to))) return;
  throw badOption("to", `must be a peer id, such as \`client.servers[0].id\`, got ${kindOf(to)}`);
}
