import type { Positioned } from "../machine/index.ts";

/**
 * The options of a command that a higher layer of this library sends for the application. They need no validation, and the layer can hand the promise of
 * `execute` to the application as it is, which saves a sixth of the garbage of a small write.
 */
export abstract class OwnCall {
  abstract readonly signal: AbortSignal | undefined;
  abstract readonly timeoutMs: number;
  /** When the application made the call, on the monotonic clock. */
  abstract readonly beginUs: number;
  /** Called right before the promise resolves, while the replica is applying commands. */
  abstract onApplied(): void;
  /** Called in a later microtask instead of rejecting the promise, which then follows the returned one. */
  abstract recover(error: unknown): Promise<Positioned<unknown>>;

  /** For a stand-in for a group: makes its promise call these methods, if the options have them. */
  static follow(options: unknown, executed: Promise<Positioned<unknown>>): Promise<Positioned<unknown>> {
    if (!(options instanceof OwnCall)) return executed;
    return executed.then(
      (result) => {
        options.onApplied();
        return result;
      },
      (error: unknown) => options.recover(error),
    );
  }
}

/** The promise of a call that has failed. */
export function recovered<R>(call: OwnCall, error: unknown): Promise<Positioned<R>> {
  return Promise.resolve().then(() => call.recover(error) as Promise<Positioned<R>>);
}
