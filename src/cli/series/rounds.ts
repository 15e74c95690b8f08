/** The schedule of `mosaik backup --every`. */
import { type Env, endsWithin } from "../../env/index.ts";
import { GroupUnavailable } from "../backup/group-failure.ts";
import { type CliCall, EXIT } from "../cli-command.ts";
import { failureOf } from "../cli-failure.ts";
import type { Output } from "../output.ts";

const FIRST_RETRY_MS = 5_000;
/** Fits Kubernetes' default grace period of 30 seconds, with time left to abort an upload. */
const LAST_BACKUP_MS = 25_000;

export interface RoundSchedule {
  readonly env: Pick<Env, "after" | "clock">;
  readonly intervalMs: number;
  readonly output: Pick<Output, "note">;
  readonly signal: AbortSignal;
}

/**
 * Repeats `round` until a signal stops the command. After SIGTERM, a round in flight finishes and one more follows, because the former may have read
 * its groups before the last writes.
 *
 * @returns the exit code
 */
export async function runRounds(
  { output, signals }: Pick<CliCall, "signals"> & Pick<RoundSchedule, "output">,
  schedule: Pick<RoundSchedule, "env" | "intervalMs">,
  round: (isLast: boolean) => Promise<unknown>,
): Promise<number> {
  const signal = signals.delayTermination(LAST_BACKUP_MS);
  await repeatRounds({ ...schedule, output, signal }, () => round(false));
  // A closed output is no request to stop, so a supervisor should restart the command.
  if (signal.reason !== "SIGTERM") return signal.reason === "SIGPIPE" ? EXIT.no : EXIT.done;
  try {
    signals.asked.throwIfAborted();
    await round(true);
    output.note("mosaik: the last backup before stopping is complete");
  } catch (error) {
    const isLate = signals.asked.reason === "SIGTERM";
    const cause = isLate ? `it took more than ${LAST_BACKUP_MS / 1_000} seconds` : reasonOf(error);
    output.note(`mosaik: the last backup before stopping failed, so recent writes may have no backup: ${cause}`);
  }
  return EXIT.done;
}

/** Repeats `round` until the signal aborts, and rests at least as long as it ran. @throws wrong usage, which no retry can fix */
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
      output.note(`mosaik: the backup failed, and will be tried again: ${reasonOf(error)}`);
      failures++;
    }
    const ranMs = env.clock.monotonicMs() - startMs;
    const periodMs = failures === 0 ? intervalMs : Math.min(intervalMs, FIRST_RETRY_MS * 2 ** (failures - 1));
    await endsWithin(env, Math.max(ranMs, periodMs - ranMs), new Promise(() => {}), signal).catch(() => undefined);
  }
}

function reasonOf(error: unknown): string {
  return error instanceof GroupUnavailable ? error.reason : failureOf(error).message;
}
