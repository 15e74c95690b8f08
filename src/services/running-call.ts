import type { Peer } from "../discovery/index.ts";
import type { HandlerTrace, Span } from "../tracing/index.ts";
import type { Call } from "./types.ts";

type Fields = { from: Peer; signal: AbortSignal | undefined };

/**
 * Creates the signal of a call on first use, because that costs more than a whole call.
 *
 * The handler gets a proxy, so that `{ ...call }` keeps the signal. A spread skips an inherited getter, and defining an
 * own one costs several times as much as a proxy.
 */
export class HandlerCall implements ProxyHandler<Fields> {
  /** The handler's second argument. */
  readonly argument: Call;
  /** Why the call was aborted. */
  reason: Error | undefined;
  #controller: AbortController | undefined;

  constructor(from: Peer) {
    this.argument = new Proxy<Fields>({ from, signal: undefined }, this) as Call;
  }

  abort(reason: Error): void {
    this.reason = reason;
    this.#controller?.abort(reason);
  }

  get(fields: Fields, key: PropertyKey): unknown {
    if (key === "signal") this.#addAbortSignal(fields);
    return fields[key as keyof Fields];
  }

  getOwnPropertyDescriptor(fields: Fields, key: PropertyKey): PropertyDescriptor | undefined {
    if (key === "signal") this.#addAbortSignal(fields);
    return Reflect.getOwnPropertyDescriptor(fields, key);
  }

  #addAbortSignal(fields: Fields): void {
    if (fields.signal !== undefined) return;
    this.#controller ??= new AbortController();
    if (this.reason !== undefined) this.#controller.abort(this.reason);
    fields.signal = this.#controller.signal;
  }
}

/** A call whose handler has not returned yet. */
export interface RunningCall {
  readonly id: number;
  readonly call: HandlerCall;
  /** The size of the request. */
  readonly bytes: number;
  /** The estimated memory of the decoded request. */
  readonly memory: number;
  /** `queued`: the handler has not started. `stuck`: it is still running long after its call was aborted. */
  state: "queued" | "awaited" | "aborted" | "stuck";
  /** When the call moves to its next state. */
  dueMs: number;
  /** Only while tracing has subscribers. */
  span?: Span<HandlerTrace>;
}
