/** The schedule of `mosaik backup --every`. */
import { type Env, endsWithin } from "../../env/index.ts";
import type { Output } from "../../terminal/index.ts";
import { EXIT, failureOf } from "../../terminal/index.ts";
import { GroupUnavailable } from "../save/group-failure.ts";

const FIRST_RETRY_MS = 5_000;

export interface RoundSchedule {
  readonly env: Pick<Env, "after" | "clock">;
  readonly intervalMs: number;
  readonly output: Pick<Output, "note">;
  readonly signal: AbortSignal;
}

/**
 * Repeats `round` until the signal aborts, and rests at least as long as it ran.
 *
 * @throws wrong usage, which no retry can fix
 */
export async function repeatRounds(
  { env, intervalMs, output, signal }: RoundSchedule,
  round: () => Promise<unknown>,
): Promise<void> {
  let failures = 0;
  while (!signal.aborted) {
    const startMs = env.clock.monotonicMs();
    try {
      await round();
      failures = 0;
    } catch (error) {
      if (signal.aborted) return;
      if (failureOf(error).exitCode === EXIT.usage) throw error;
      output.note(`mosaik: the backup failed, and will be tried again: ${reasonOfFailedRound(error)}`);
      failures++;
    }
    const ranMs = env.clock.monotonicMs() - startMs;
    const periodMs = failures === 0 ? intervalMs : Math.min(intervalMs, FIRST_RETRY_MS * 2 ** (failures - 1));
    await endsWithin(env, Math.max(ranMs, periodMs - ranMs), new Promise(() => {}), signal).catch(() => undefined);
  }
}

export function reasonOfFailedRound(error: unknown): string {
  return error instanceof GroupUnavailable ? error.reason : failureOf(error).message;
}
