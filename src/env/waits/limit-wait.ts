import type { Env } from "../env.ts";
import { mosaikError, type Outcome } from "../errors.ts";
import { checkTimeout } from "../options/checks.ts";
import type { Deadline } from "../public-types.ts";
import { withTimeout } from "./timeout.ts";

/** Describes a public call for its `timeout` error. */
export interface WaitingCall {
  readonly method: string;
  /** What is known about the call's effect if its time runs out. */
  readonly outcome?: Outcome;
}

/**
 * Applies the `timeoutMs` of a public call that waits. `wait` gets one signal for both options, and must reject with
 * its reason. That signal is detached once `wait` has settled, so nothing that outlives the wait may keep it.
 *
 * @throws `bad-option`, synchronously
 */
export function limitWait<T>(
  timers: Pick<Env, "after">,
  { method, outcome }: WaitingCall,
  options: Deadline | undefined,
  wait: (signal: AbortSignal | undefined) => Promise<T>,
): Promise<T> {
  if (options?.timeoutMs === undefined) return wait(options?.signal);
  const timeoutMs = checkTimeout(options.timeoutMs);
  const reason = (): Error =>
    mosaikError("timeout", `\`${method}\` timed out after ${timeoutMs} ms`, { outcome, details: { timeoutMs } });
  return withTimeout(timers, { timeoutMs, signal: options.signal, reason }, wait);
}
