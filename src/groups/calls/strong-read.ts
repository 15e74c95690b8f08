import { attributeMachineError, type MosaikError } from "../../env/index.ts";
import type { EndCall } from "../driver/group-monitor.ts";
import type { CallOutcomes } from "../stats/call-outcomes.ts";
import type { CallDeadline } from "./default-timeout.ts";
import type { MayStayUnhandled } from "./pending-call.ts";
import type { ReadWaiter } from "./read-requests.ts";

export interface QueryCall extends CallDeadline {
  readonly beginUs: number;
  /** Undefined if the call does not count. */
  readonly outcomes: CallOutcomes | undefined;
}

/**
 * A strong read, which the local replica answers once the leader has confirmed it. The query is application code, so it
 * is chained to a promise created during the call, which preserves the caller's `AsyncLocalStorage`.
 */
export class StrongRead<T> implements ReadWaiter {
  readonly promise: Promise<T>;
  readonly deadlineUs: number;
  readonly defaultUs: number | undefined;
  endCall: EndCall | undefined;
  readonly #mayStayUnhandled: MayStayUnhandled;
  readonly #call: QueryCall;
  readonly #signal: AbortSignal | undefined;
  #confirm: () => void = ignore;
  #reject: (cause: unknown) => void = ignore;
  /** Stops listening to the caller's signal. Set when the listener is added. */
  endListening: () => void = ignore;

  /** @param answer - runs the query. It returns a promise if the replica cannot answer yet, and then counts the call */
  constructor(
    answer: () => T | Promise<T>,
    call: QueryCall,
    mayStayUnhandled: MayStayUnhandled,
    signal: AbortSignal | undefined,
  ) {
    this.deadlineUs = call.deadlineUs;
    this.defaultUs = call.defaultUs;
    this.#call = call;
    this.#mayStayUnhandled = mayStayUnhandled;
    this.#signal = signal;
    const confirmed = new Promise<void>((resolve, reject) => {
      this.#confirm = resolve;
      this.#reject = reject;
    });
    this.promise = confirmed.then(() => {
      try {
        const answered = answer();
        if (answered instanceof Promise) return answered.catch(this.#rethrow);
        call.outcomes?.onSuccess(call.beginUs);
        return answered;
      } catch (cause) {
        call.outcomes?.onError(call.beginUs, cause, signal);
        return this.#rethrow(cause);
      }
    }, this.#rethrow);
  }

  onReady(): void {
    this.endListening();
    this.endCall?.();
    this.#confirm();
  }

  onFailed(error: MosaikError): void {
    this.endListening();
    this.fail(error);
  }

  fail(cause: unknown): void {
    this.#call.outcomes?.onError(this.#call.beginUs, cause, this.#signal);
    this.endCall?.(cause);
    this.#reject(cause);
  }

  readonly #rethrow = (cause: unknown): never => {
    // The application may not await the read, and an unhandled rejection would terminate the process.
    if (this.#mayStayUnhandled(cause, this.#signal)) this.promise.catch(ignore);
    throw attributeMachineError(cause, this.#signal);
  };
}

function ignore(): void {}
