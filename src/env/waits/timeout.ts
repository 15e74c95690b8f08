import type { Env } from "../env.ts";
import { onceAborted, whenAborted } from "./abort.ts";

interface Limit {
  readonly timeoutMs: number;
  /** Ends the task early, with its own reason. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Runs `task` with a signal that aborts after `timeoutMs`, or when `signal` does. The task must end when its signal
 * aborts; wrap work that ignores signals in `orAborted`. No timer or listener outlives the task.
 *
 * `AbortSignal.any` with `AbortSignal.timeout` is no substitute: Node 20 can garbage-collect that timeout before it
 * fires.
 *
 * @param timers - an `Env` or a `Scope`
 * @param reason - creates the abort reason on a timeout; default: an `AbortError`
 */
export async function withTimeout<T>(
  timers: Pick<Env, "after">,
  { timeoutMs, signal, reason }: Limit & { readonly reason?: () => unknown },
  task: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  if (signal?.aborted === true) controller.abort(signal.reason);
  const timer = timers.after(timeoutMs, () => controller.abort(reason?.()));
  const endListening = whenAborted(signal, (cause) => controller.abort(cause));
  try {
    return await task(controller.signal);
  } finally {
    timer.cancel();
    endListening();
  }
}

/** Like `withTimeout`, but resolves with undefined if the task fails because its time ran out. */
export function tryWithin<T>(
  timers: Pick<Env, "after">,
  limit: Limit,
  task: (signal: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  return withTimeout(timers, limit, async (signal) => {
    try {
      return await task(signal);
    } catch (error) {
      if (signal.aborted && signal.reason !== limit.signal?.reason) return undefined;
      throw error;
    }
  });
}

/**
 * Waits for work that cannot be aborted.
 *
 * @returns false if it is still running when `signal` aborts
 * @throws its error, if that comes in time
 */
export function endsBefore(signal: AbortSignal | undefined, work: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const endListening = onceAborted(signal, () => resolve(false));
    void work.finally(endListening).then(() => resolve(true), reject);
  });
}

/** Like `endsBefore`, but waits for at most `timeoutMs`. */
export function endsWithin(
  timers: Pick<Env, "after">,
  timeoutMs: number,
  work: Promise<unknown>,
  signal?: AbortSignal,
): Promise<boolean> {
  return withTimeout(timers, { timeoutMs, signal }, (either) => endsBefore(either, work));
}
