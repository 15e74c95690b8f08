import { TicketObjection } from "../../../src/discovery/index.ts";
import { clockOf, type RunningEnv } from "../../../src/env/index.ts";

/** Returns the status, or `rejected: REASON`, or `undecided: REASON`. */
export function verdictOf(verifying: Promise<{ readonly status: string }>): Promise<string> {
  return verifying.then(
    ({ status }) => status,
    (cause: unknown) => {
      if (!TicketObjection.is(cause)) throw cause;
      return `${cause.isUndecided ? "undecided" : "rejected"}: ${cause.message}`;
    },
  );
}

/** A clock and timers that only `advance` moves. */
export function manualEnv(startMs: number): RunningEnv & { advance(ms: number): void } {
  let nowMs = startMs;
  const timers = new Set<{ readonly dueMs: number; readonly run: () => void }>();
  return {
    clock: clockOf({ wallMs: () => nowMs, monotonicUs: () => (nowMs - startMs) * 1_000 }),
    after(delayMs, run) {
      const timer = { dueMs: nowMs + delayMs, run };
      timers.add(timer);
      return { cancel: () => void timers.delete(timer) };
    },
    advance(ms) {
      nowMs += ms;
      for (const timer of timers) if (timer.dueMs <= nowMs && timers.delete(timer)) timer.run();
    },
  };
}
