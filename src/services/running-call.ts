import type { Peer } from "../discovery/index.ts";
import type { HandlerTrace, Span } from "../tracing/index.ts";
import type { Call } from "./types.ts";

/** The `Call` that a handler receives. Its signal is created on first use, because that costs more than a whole call. */
export class HandlerCall implements Call {
  readonly from: Peer;
  #controller: AbortController | undefined;
  #reason: Error | undefined;

  constructor(from: Peer) {
    this.from = from;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#reason !== undefined) this.#controller.abort(this.#reason);
    }
    return this.#controller.signal;
  }

  /** Static, so that handlers do not see it. */
  static abort(call: HandlerCall, reason: Error): void {
    call.#reason = reason;
    call.#controller?.abort(reason);
  }
}

/** A call whose handler has not returned yet. */
export interface RunningCall {
  readonly id: number;
  readonly call: HandlerCall;
  /** The size of the request. */
  readonly bytes: number;
  /** `stuck`: the handler is still running long after its call was aborted. */
  state: "awaited" | "aborted" | "stuck";
  /** When the call moves to its next state. */
  dueMs: number;
  /** Only while tracing has subscribers. */
  span?: Span<HandlerTrace>;
}
