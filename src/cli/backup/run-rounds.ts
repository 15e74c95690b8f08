import { type RoundSchedule, reasonOfFailedRound, repeatRounds } from "../../backup/index.ts";
import { EXIT } from "../../terminal/index.ts";
import type { CliCall } from "../cli-command.ts";

/** Fits Kubernetes' default grace period of 30 seconds, with time left to abort an upload. */
const LAST_BACKUP_MS = 25_000;

/**
 * Repeats `round` until a signal stops the command. After SIGTERM, a round in flight finishes and one more follows,
 * because the former may have read its groups before the last writes.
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
    const cause = isLate ? `it took more than ${LAST_BACKUP_MS / 1_000} seconds` : reasonOfFailedRound(error);
    output.note(`mosaik: the last backup before stopping failed, so recent writes may have no backup: ${cause}`);
  }
  return EXIT.done;
}
