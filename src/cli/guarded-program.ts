import type { ChildProcess } from "node:child_process";
import { realEnv, type Timer } from "../env/index.ts";
import { EXIT } from "../terminal/index.ts";
import type { CliCall } from "./cli-command.ts";
import {
  BEAT_MS,
  EXIT_CANNOT_START,
  type GuardOrder,
  type GuardReport,
  type ProgramEnd,
  sendOrder,
  spawnGuard,
  thisMoment,
} from "./process-guard.ts";
import { canShareTerminal, type Family, killFamily, SHARES_CONSOLE } from "./process-tree.ts";
import { exitCodeOfSignal } from "./signals.ts";

/** What allows a program to run. */
export interface Permission {
  /** The start delay, which lets a previous instance exit. */
  readonly startAfterMs?: number;
  /** Aborts when it is lost. The program gets SIGTERM then. */
  readonly lost: AbortSignal;
  /** The delay from SIGTERM to SIGKILL, which must pass before a different instance may run. */
  readonly killAfterMs: number;
  /** The minimum remaining time, even if this process is suspended. 0 if the permission is lost. */
  readonly leftMs: () => number;
  /** For the program's environment: a fencing token that increases with each permission. */
  readonly variables: Readonly<Record<string, string>>;
}

/** How long the guard may take to become ready. */
const READY_SECONDS = 30;

/**
 * Runs a program with its children for as long as the permission lasts. Signals for this process go to the program.
 */
export async function runGuarded(
  { program, signals, output }: Pick<CliCall, "program" | "signals" | "output">,
  { startAfterMs = 0, lost, killAfterMs, leftMs, variables }: Permission,
): Promise<ProgramEnd & { readonly wasAskedToStop: boolean }> {
  // From here on signals go to the program.
  signals.asked.throwIfAborted();
  const guard = spawnGuard(program, {
    // With `--json` standard output is for the document.
    stdio: ["inherit", output.isJson ? 2 : "inherit", "inherit", "ipc"],
    detached: !SHARES_CONSOLE && !canShareTerminal(),
    env: { ...process.env, ...variables },
  });
  const order = (given: GuardOrder): void => sendOrder(guard, given);
  const allow = (): void => {
    // Read the clocks first, so that a suspension right here shortens the allowance.
    const since = thisMoment();
    const ms = leftMs();
    if (ms > 0) order({ allowedMs: ms + killAfterMs, since });
  };
  const env = realEnv();
  let beat: NodeJS.Timeout | undefined;
  // The program may start once the delay has passed and the guard is ready, in either order.
  let conditionsLeft = 2;
  const onCondition = (): void => {
    if (--conditionsLeft > 0) return;
    // Deferred, so that after a suspension the overdue timer that ends the permission runs first.
    setTimeout(allow, 0);
    beat = setInterval(allow, BEAT_MS);
  };
  const start = env.after(startAfterMs, onCondition);
  let kill: Timer | undefined;
  const onLost = (): void => {
    order({ signal: "SIGTERM" });
    kill = env.after(killAfterMs, () => order({ signal: "SIGKILL" }));
  };
  if (lost.aborted) onLost();
  else lost.addEventListener("abort", onLost, { once: true });
  let wasAskedToStop = false;
  const endPassing = signals.passTo((signal) => {
    wasAskedToStop ||= ["SIGTERM", "SIGINT", "SIGQUIT", "SIGBREAK"].includes(signal);
    order({ signal, isForwarded: true });
  });
  try {
    const { exitCode, isCutShort } = await endOf(guard, onCondition);
    return { exitCode, isCutShort: isCutShort || lost.aborted, wasAskedToStop };
  } finally {
    endPassing();
    lost.removeEventListener("abort", onLost);
    start.cancel();
    clearInterval(beat);
    kill?.cancel();
  }
}

/** Resolves once the program and its children are gone. */
function endOf(guard: ChildProcess, onReady: () => void): Promise<ProgramEnd> {
  return new Promise((resolve, reject) => {
    let family: Family | undefined;
    let end: ProgramEnd | undefined;
    let seconds = 0;
    // Counts ticks, so that the time for which this process is suspended does not count.
    const loading = setInterval(() => {
      if (++seconds > READY_SECONDS) guard.kill("SIGKILL");
      if (seconds !== READY_SECONDS) return;
      process.stderr.write(`mosaik: cannot run the command: its guard was not ready after ${READY_SECONDS} s\n`);
      end = { exitCode: EXIT_CANNOT_START, isCutShort: false };
      // A guard that is only waiting for its backup kills the backup before it exits.
      sendOrder(guard, { signal: "SIGTERM" });
    }, 1_000).unref();
    guard.on("message", (report: GuardReport) => {
      if ("family" in report) family = report.family;
      else if ("exitCode" in report) end ??= report;
      else if (report.isReady && end === undefined) {
        clearInterval(loading);
        onReady();
      }
    });
    guard.on("error", reject);
    // The channel still delivers messages after `exit`.
    guard.on("close", async (code, signal) => {
      clearInterval(loading);
      // The guard was killed. The program must not continue without it.
      if (end === undefined) await killFamily(family);
      resolve(end ?? { exitCode: code || exitCodeOfSignal(signal ?? "SIGKILL"), isCutShort: false });
    });
  });
}

/** The exit code of `mosaik`: the program's, but never success for one that was cut short. */
export function exitCodeOf({ exitCode, isCutShort }: ProgramEnd): number {
  return isCutShort && exitCode === 0 ? EXIT.unknown : exitCode;
}
