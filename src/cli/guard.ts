import { type ChildProcess, spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { exitCodeOfSignal, PASSED_SIGNALS } from "./signals.ts";

/**
 * A message from the lease holder to its guard. A message without a signal confirms the lease, and the first of
 * these starts the program.
 */
export interface GuardOrder {
  /** How much longer the program may run. The first such order starts it. */
  readonly allowedMs?: number;
  /** The guard passes this signal on to the program. */
  readonly signal?: NodeJS.Signals;
}

/** A message from the guard: first the program's process id, then its exit status. */
export type GuardReport = { readonly pid: number | undefined } | ProgramEnd;

export interface ProgramEnd {
  /** The program's exit code, or 128 plus the number of the signal that killed it. */
  readonly exitCode: number;
  /** The program was killed because it was no longer allowed to run. */
  readonly isCutShort: boolean;
}

/** The first argument of a process that is a guard. The other ones are the program and its arguments. */
export const GUARD = "--guard";

/** When the host resumes from suspension, the program is killed within this time. */
const SUSPENDED_LOOK_MS = 500;
/** The longest delay that Node's timers support. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Children that outlive the program get SIGTERM, and SIGKILL after this time. */
const CHILDREN_MS = 2_000;
/** Only a process blocked on a broken disk survives SIGKILL for longer. */
const KILLED_MS = 500;
const LOOK_EVERY_MS = 20;

/**
 * Runs a program in a dedicated process group, and kills that group when the lease holder is gone.
 *
 * The lease holder cannot do this itself, because it may be killed with `kill -9` or suspended while the lease expires. So it
 * regularly sends how much longer the program may run, and the guard enforces that deadline.
 */
export function runGuard([file = "", ...args]: readonly string[]): void {
  let program: ChildProcess | undefined;
  let isCutShort = false;
  let limit: NodeJS.Timeout | undefined;
  /** The deadline by the wall clock, because timers may pause while the host is suspended. A clock jump past it also kills the program. */
  let limitWallMs = Number.POSITIVE_INFINITY;
  const finish = (exitCode: number): void => {
    clearTimeout(limit);
    clearInterval(looking);
    // An order that is still on its way must not start the program now.
    process.removeAllListeners("message");
    report({ exitCode, isCutShort }, () => process.exit());
  };
  const cutShort = (): void => {
    isCutShort = true;
    signalGroup(program, "SIGKILL");
  };
  const look = (): void => {
    if (Date.now() > limitWallMs) cutShort();
  };
  const looking = setInterval(look, SUSPENDED_LOOK_MS);
  // A signal for the whole session reaches the program, too, and the guard goes after it.
  for (const name of PASSED_SIGNALS) process.on(name, () => {});
  process.on("disconnect", () => {
    signalGroup(program, "SIGKILL");
    process.exit();
  });
  process.on("message", ({ signal, allowedMs }: GuardOrder) => {
    if (allowedMs !== undefined) {
      // After a suspension, the lease holder may not know yet that the lease has moved on.
      look();
      clearTimeout(limit);
      limit = setTimeout(cutShort, Math.min(allowedMs, TIMER_MS_MAX));
      limitWallMs = Date.now() + allowedMs;
      program ??= start(file, args, finish);
    }
    if (signal === undefined) return;
    if (program === undefined) finish(exitCodeOfSignal(signal));
    else signalGroup(program, signal);
  });
}

function start(file: string, args: readonly string[], finish: (exitCode: number) => void): ChildProcess {
  const program = spawn(file, args, { stdio: "inherit", detached: true });
  report({ pid: program.pid });
  program.on("error", (error: NodeJS.ErrnoException) => {
    // As shells do: 127 for a program that is not there, 126 for one that cannot run.
    process.stderr.write(`mosaik: cannot run the command: ${error.code}\n`);
    finish(error.code === "ENOENT" ? 127 : 126);
  });
  program.on("exit", async (code, signal) => {
    await endChildren(program);
    finish(code ?? exitCodeOfSignal(signal ?? "SIGKILL"));
  });
  return program;
}

function report(given: GuardReport, onSent = (): void => {}): void {
  process.send?.(given, onSent);
}

/** Ends what the program left behind in its group. */
async function endChildren(program: ChildProcess): Promise<void> {
  for (const [signal, ms] of [
    ["SIGTERM", CHILDREN_MS],
    ["SIGKILL", KILLED_MS],
  ] as const) {
    signalGroup(program, signal);
    for (let leftMs: number = ms; leftMs > 0 && hasLiving(program); leftMs -= LOOK_EVERY_MS) {
      await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
    }
  }
}

/**
 * Whether the process group has a live process. In a container without an init process, zombies are never reaped and
 * stay in the group forever.
 */
function hasLiving(program: ChildProcess): boolean {
  if (!signalGroup(program, 0)) return false;
  if (process.platform !== "linux") return true;
  return readdirSync("/proc").some((name) => {
    if (!/^\d+$/.test(name)) return false;
    try {
      // The name of the program, in brackets, may hold anything.
      const [state, , group] = readFileSync(`/proc/${name}/stat`, "utf8")
        .replace(/^.*\) /s, "")
        .split(" ");
      return group === String(program.pid) && state !== "Z" && state !== "X";
    } catch {
      return false; // it has ended meanwhile
    }
  });
}

/** @param signal - 0 only asks. @returns false if the group is empty */
export function signalGroup(
  program: { readonly pid?: number | undefined } | undefined,
  signal: NodeJS.Signals | 0,
): boolean {
  const pid = program?.pid;
  if (pid === undefined) return false;
  try {
    // Windows has no process groups.
    return process.kill(process.platform === "win32" ? pid : -pid, signal);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
