import { whenAborted } from "./abort.ts";

/** Tracks the waits that depend on one object, and aborts them when it closes. */
export class OpenWaits {
  readonly #controllers = new Set<AbortController>();
  #end: { readonly reason: unknown } | undefined;

  /** The reason given to `endAll`, or undefined before it. */
  get reason(): unknown {
    return this.#end?.reason;
  }

  /** Runs `wait` with a signal that aborts with `outer`, or at `endAll`. */
  async run<T>(outer: AbortSignal | undefined, wait: (signal: AbortSignal) => Promise<T>): Promise<T> {
    outer?.throwIfAborted();
    if (this.#end !== undefined) throw this.#end.reason;
    // One controller per wait, because adding a listener to a shared signal gets slower with each listener.
    const controller = new AbortController();
    const endListening = whenAborted(outer, (reason) => controller.abort(reason));
    this.#controllers.add(controller);
    try {
      return await wait(controller.signal);
    } finally {
      this.#controllers.delete(controller);
      endListening();
    }
  }

  /** Aborts all waits, and each later one at its start, with this reason. */
  endAll(reason: unknown): void {
    this.#end ??= { reason };
    for (const controller of [...this.#controllers]) controller.abort(reason);
  }
}
