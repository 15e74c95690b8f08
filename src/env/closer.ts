import type { Env } from "./env.ts";
import type { MosaikError } from "./errors.ts";
import { checkOptionsIfAny, DEADLINE, isSignal } from "./options/call-options.ts";
import type { Deadline, Handle } from "./public-types.ts";
import { onceAborted, orAborted } from "./waits/abort.ts";
import { allowUnhandled } from "./waits/allow-unhandled.ts";
import { deferred } from "./waits/deferred.ts";
import { limitWait } from "./waits/limit-wait.ts";
import { whenSettled } from "./waits/when-settled.ts";

/** A shutdown handler passes the time that it has left, which may be none. */
export function closeTimeoutOf(timeoutMs: number | undefined): number | undefined {
  return typeof timeoutMs === "number" ? Math.max(1, timeoutMs) : (timeoutMs ?? undefined);
}

/**
 * Implements `close` and `closed` for a public handle. It is a field of the handle and not its base class, so that
 * applications see none of its methods.
 */
export class Closer {
  readonly closed: Handle["closed"];
  readonly #timers: Pick<Env, "after">;
  readonly #giveUp = new AbortController();
  readonly #end = deferred<MosaikError | undefined>();
  #closing: Promise<void> | undefined;

  constructor(timers: Pick<Env, "after">) {
    this.#timers = timers;
    this.closed = this.#end.promise;
  }

  /** True once the shutdown has started. */
  get isClosing(): boolean {
    return this.#closing !== undefined;
  }

  /**
   * Aborts with the `signal` or `timeoutMs` of any `close` call, until the shutdown is over. The shutdown must then
   * abort the work that it waits for.
   */
  get signal(): AbortSignal {
    return this.#giveUp.signal;
  }

  /** Starts the shutdown unless it has started, and waits for it. This is all that most `close` methods do. */
  close(options: Deadline | undefined, shutDown: () => Promise<void>): Promise<void> {
    return this.wait(options, this.start(shutDown));
  }

  /**
   * Runs `shutDown` on the first call, and then resolves `closed` with `cause`. Later calls return the same promise.
   */
  start(shutDown: () => Promise<void>, cause?: MosaikError): Promise<void> {
    this.#closing ??= shutDown().then(() => this.#end.resolve(cause));
    return this.#closing;
  }

  /**
   * Returns the result of a `close` call. Its signal ends the wait and aborts `signal`, whereas its `timeoutMs` only
   * aborts `signal`.
   */
  wait(options: Deadline | undefined, closing: Promise<void>): Promise<void> {
    if (isSignal(options?.signal)) {
      const stopListening = onceAborted(options.signal, (reason) => this.#giveUp.abort(reason));
      closing.then(stopListening, stopListening);
    }
    return allowUnhandled(this.#wait(options, closing), options?.signal);
  }

  /** Resolves `closed`, because the resource behind the handle has ended. */
  onEnded(cause: MosaikError | undefined): void {
    this.#end.resolve(cause);
  }

  /**
   * Calls `callback` if a resource that the handle depends on closes first. That resource does not keep a closed handle
   * in memory.
   */
  follow<Cause>(closed: Promise<Cause>, callback: (cause: Cause) => void): void {
    void this.closed.then(whenSettled(closed, callback));
  }

  async #wait(options: Deadline | undefined, closing: Promise<void>): Promise<void> {
    try {
      checkOptionsIfAny(options, DEADLINE);
      this.#giveUpAfter(options?.timeoutMs, closing);
    } catch (mistake) {
      // Invalid options must not leave the handle open, so they are reported after it has closed.
      await closing;
      throw mistake;
    }
    return orAborted(closing, options?.signal);
  }

  #giveUpAfter(timeoutMs: number | undefined, closing: Promise<void>): void {
    const limited = limitWait(this.#timers, { method: "close" }, { timeoutMs: closeTimeoutOf(timeoutMs) }, (signal) => {
      onceAborted(signal, (reason) => this.#giveUp.abort(reason));
      return closing;
    });
    // The caller gets the error from `closing` itself.
    limited.catch(() => {});
  }
}
