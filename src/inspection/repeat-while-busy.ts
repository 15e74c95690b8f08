import { type Clock, LIMITS } from "../env/index.ts";

/**
 * An attempt that fails after this time has run into the timeout of a handshake or a link, so its node may only be
 * busy.
 */
const TIMED_OUT_MS = 0.8 * LIMITS.handshakeTimeoutMs;

/**
 * Repeats an attempt to reach a node for as long as it times out, or until `signal` aborts. A node that wakes up finds
 * the abandoned connections first, and may drop the latest one for them, so that attempt is repeated too.
 *
 * @throws what the last attempt threw
 */
export async function repeatWhileBusy<T>(clock: Clock, signal: AbortSignal, attempt: () => Promise<T>): Promise<T> {
  for (let hadTimedOut = false; ; ) {
    const sinceUs = clock.monotonicUs();
    try {
      return await attempt();
    } catch (cause) {
      const hasTimedOut = clock.monotonicUs() - sinceUs >= TIMED_OUT_MS * 1_000;
      if (signal.aborted || !(hasTimedOut || hadTimedOut)) throw cause;
      hadTimedOut = hasTimedOut;
    }
  }
}
