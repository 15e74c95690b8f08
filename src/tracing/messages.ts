import type { PeerId } from "../identity/index.ts";

/**
 * What all messages on mosaik's tracing channels have. All events of one operation get the same object.
 *
 * - A handler that returns after its call was aborted or timed out fails with the reason of its `signal`.
 * - Subscribers do not change the order of results, or which rejections count as unhandled. As on any channel, an
 *   exception in a subscriber is uncaught.
 */
export interface TraceMessage {
  /** Why the operation failed. It is set before the `error` event. */
  readonly error?: unknown;
}

/**
 * The W3C trace context of a call, in the format of the HTTP headers with the same names.
 *
 * Both nodes validate it, and a call continues without an invalid value, as the standard requires. `tracestate` may
 * have up to 512 characters.
 */
export interface TraceContext {
  traceparent?: string | undefined;
  tracestate?: string | undefined;
}

/** The message of the tracing channel `mosaik.call`: a call to a service, on the caller's node. */
export interface CallTrace extends TraceMessage {
  readonly service: string;
  /** Fill this in `start` to send it with the call. Invalid values are not sent. */
  readonly traceContext: TraceContext;
  /** The size of the encoded request. It is set before `end`, unless the call fails earlier. */
  readonly requestBytes?: number | undefined;
  /** The server that ran the call, or may have. It is set before `asyncEnd`, unless no server took the call. */
  readonly server?: PeerId | undefined;
}

/** The message of the tracing channel `mosaik.handler`: one run of a service's handler, on the server's node. */
export interface HandlerTrace extends TraceMessage {
  readonly service: string;
  readonly caller: PeerId;
  /** What the caller sent. It is empty if the caller sent nothing valid. */
  readonly traceContext: Readonly<TraceContext>;
  /** The size of the encoded request. */
  readonly requestBytes: number;
  /**
   * Set this in `start` to run the handler in a context, if your tracer does not expose an `AsyncLocalStorage` for
   * `bindStore`. It must call `handler` before it returns.
   */
  runInContext?: ((handler: () => void) => void) | undefined;
}

/**
 * The message of the tracing channel `mosaik.add`: one `add`, `addMany` or `run` of a queue. It ends immediately, and
 * `mosaik.command` covers the write.
 */
export interface AddTrace extends TraceMessage {
  readonly queue: string;
  /** Fill this in `start` to store it with the jobs. Invalid values are not stored. */
  readonly traceContext: TraceContext;
}

/** The message of the tracing channel `mosaik.job`: one attempt at a job, on the worker's node or client. */
export interface JobTrace extends TraceMessage, Pick<HandlerTrace, "runInContext"> {
  readonly queue: string;
  /** Starts at 1. */
  readonly attempt: number;
  /** What was stored with the job. It is empty if that was nothing valid. */
  readonly traceContext: Readonly<TraceContext>;
}

/**
 * The message of the tracing channel `mosaik.command`: one `execute`, `executeMany`, `feed` or `feedMany`, or one
 * attempt at a collection write.
 */
export interface CommandTrace extends TraceMessage {
  readonly group: string;
  /** The name of the first command, or `apply` if it has none. For a collection write, the name of the collection. */
  readonly name: string;
  /** The number of commands. */
  readonly count: number;
  /** The size of the encoded commands. It is set before `end`, unless the call fails earlier. */
  readonly bytes?: number | undefined;
  /** The group's position after the commands. It is set before `asyncEnd` if they were committed. */
  readonly position?: number | undefined;
}

/** The message of the tracing channel `mosaik.send`: one `send`, `sendMany` or `trySend` of a producer. */
export interface SendTrace extends TraceMessage {
  readonly stream: string;
  /** The number of values that were queued for consumers. It is final in `asyncEnd`. */
  readonly count: number;
}
