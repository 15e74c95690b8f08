import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import {
  type Family,
  isGoneWithin,
  killFamily,
  markedEnvironment,
  SHARES_CONSOLE,
  sharedFamily,
  sharesTerminal,
  signalFamily,
  signalOutsiders,
  signalProgram,
} from "./process-tree.ts";
import { BROADCAST_MS, SignalBroadcastDetector } from "./signal-broadcast-detector.ts";
import { END_SIGNALS, exitCodeOfSignal, PASSED_SIGNALS } from "./signals.ts";

/**
 * Readings of two clocks that all processes of a host share. The monotonic one may pause while the host is suspended,
 * and the other may jump.
 */
interface Moment {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** A message from the lease holder to its guard, or from a guard to its backup. */
export interface GuardOrder {
  /** How much longer the program may run. The first such order that arrives in time starts it. */
  readonly allowedMs?: number;
  /** When `allowedMs` began. A lease holder that was started before the package was upgraded may leave it out. */
  readonly since?: Moment;
  /** The guard sends this signal to the program. */
  readonly signal?: NodeJS.Signals;
  /** The lease holder received `signal`, so the program may have received it too. */
  readonly isForwarded?: boolean;
  /** The processes that a backup guard watches. */
  readonly family?: Family;
}

/** A message from the guard: first that it is ready, then the program's processes, and finally its exit status. */
export type GuardReport = { readonly isReady: true } | { readonly family: Family } | ProgramEnd;

export interface ProgramEnd {
  /** The program's exit code, or 128 plus the number of the signal that killed it. */
  readonly exitCode: number;
  /** The program was killed because it was no longer allowed to run. */
  readonly isCutShort: boolean;
}

/**
 * The first argument of a process that is a guard. The other ones are the program and its arguments; a backup guard has
 * none.
 */
export const GUARD = "--guard";

/** The exit codes that shells use for a program that does not run. */
export const EXIT_CANNOT_START = 126;
const EXIT_NOT_FOUND = 127;
const BATCH_FILE_ADVICE =
  "Batch files such as npm and npx are not supported, because their children would outlive the lock: run the program itself, as in `node job.js`";

/** How often the lease holder renews the guard's deadline. */
export const BEAT_MS = 300;
/** When the host resumes from suspension, the program is killed within this time. */
const SUSPENDED_CHECK_MS = 500;
/** The longest delay that Node's timers support. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Children that outlive the program get SIGTERM, and SIGKILL after this time. */
const CHILDREN_MS = 2_000;
/** The signals with which a terminal suspends a job. */
const STOP_SIGNALS: readonly NodeJS.Signals[] = ["SIGTSTP", "SIGTTIN", "SIGTTOU"];

export function thisMoment(): Moment {
  return { monotonicMs: Number(process.hrtime.bigint() / 1_000_000n), wallMs: Date.now() };
}

export function spawnGuard(program: readonly string[], options: SpawnOptions): ChildProcess {
  return spawn(process.execPath, [...process.execArgv, process.argv[1] ?? "", GUARD, ...program], options);
}

export function sendOrder(guard: ChildProcess | undefined, order: GuardOrder): void {
  // The guard may be gone already.
  if (guard?.connected) guard.send(order, () => {});
}

/**
 * Runs a program, and kills it with its descendants when the lease holder is gone.
 *
 * The lease holder cannot do this itself, because it may be killed with `kill -9` or suspended while the lease expires.
 * So it regularly sends how much longer the program may run, and the guard enforces that deadline.
 */
export function runGuard(program: readonly string[]): void {
  // The parent died while this process was loading, so no program has started.
  if (!process.connected) process.exit();
  // The guard must outlast the program, whatever signal they both get.
  for (const name of [...PASSED_SIGNALS, ...STOP_SIGNALS]) process.on(name, () => {});
  const guard = new Guard(program);
  process.on("disconnect", () => guard.abandon());
  process.on("message", (order: GuardOrder) => guard.obey(order));
}

class Guard {
  readonly #program: readonly string[];
  /** Sees the signals for all processes. */
  readonly #witness: SignalBroadcastDetector | undefined;
  /** At a terminal, also sees the signals for the shell's job. */
  readonly #jobWitness: SignalBroadcastDetector | undefined;
  /**
   * At a terminal this guard is part of the shell's job, which `kill -STOP %1` suspends as a whole. Its backup runs
   * outside the job.
   */
  readonly #backup: ChildProcess | undefined;
  #family: Family | undefined;
  #mayStart: boolean;
  #isCutShort = false;
  #hasFamilyGotSigterm = false;
  #hasGroupGotSigterm = false;
  #limit: NodeJS.Timeout | undefined;
  /**
   * The deadline by the wall clock, because timers may pause while the host is suspended. A clock jump past it also
   * kills the program.
   */
  #limitWallMs = Number.POSITIVE_INFINITY;

  constructor(program: readonly string[]) {
    this.#program = program;
    this.#mayStart = program.length > 0;
    setInterval(() => this.#killIfPastDeadline(), SUSPENDED_CHECK_MS);
    const isInJob = this.#mayStart && sharesTerminal();
    if (this.#mayStart && !SHARES_CONSOLE) {
      this.#witness = new SignalBroadcastDetector(isInJob, (name) => {
        this.#hasFamilyGotSigterm ||= name === "SIGTERM";
      });
    }
    if (!isInJob) {
      report({ isReady: true });
      return;
    }
    this.#jobWitness = new SignalBroadcastDetector(false, (name) => {
      this.#hasGroupGotSigterm ||= name === "SIGTERM";
    });
    this.#backup = this.#startBackupGuard();
  }

  obey({ allowedMs, since = thisMoment(), signal, isForwarded, family }: GuardOrder): void {
    this.#family ??= family;
    if (allowedMs !== undefined) this.#extendDeadline(allowedMs, since);
    if (signal === undefined) return;
    if (this.#family === undefined) {
      if (this.#mayStart && END_SIGNALS.includes(signal)) this.#reportAndExit(exitCodeOfSignal(signal));
    } else if (isForwarded) void this.#forwardSignal(signal);
    else this.#sendSignal(signal);
  }

  abandon(): void {
    this.#mayStart = false;
    void killFamily(this.#family).then(() => process.exit());
  }

  /** This guard is ready only once its backup is, because a backup that is still loading cannot kill anything. */
  #startBackupGuard(): ChildProcess {
    const backup = spawnGuard([], { stdio: ["ignore", "ignore", "ignore", "ipc"], detached: true });
    const onGone = (signal: NodeJS.Signals | null): void => {
      if (!this.#mayStart) return;
      // A signal for all processes may reach the backup first.
      if (signal !== null && END_SIGNALS.includes(signal)) this.#reportAndExit(exitCodeOfSignal(signal));
      else this.#failToStart("its backup guard failed", EXIT_CANNOT_START);
    };
    backup.on("message", (given: { isReady?: true }) => {
      if (given.isReady) report({ isReady: true });
    });
    return backup.on("error", () => onGone(null)).on("exit", (_, signal) => onGone(signal));
  }

  /** Passes a signal on to the processes in the program's group that have not received it. */
  async #forwardSignal(signal: NodeJS.Signals): Promise<void> {
    // The console has sent it to the program too, and sending it again would kill the program without any cleanup.
    if (SHARES_CONSOLE && signal !== "SIGTERM") return;
    const [wasForAll, wasForJob] = await Promise.all(
      [this.#witness, this.#jobWitness].map((one) => one?.wasBroadcast(signal)),
    );
    if (wasForAll) return;
    this.#hasGroupGotSigterm ||= signal === "SIGTERM";
    signalProgram(this.#family, signal, wasForJob);
  }

  #extendDeadline(allowedMs: number, since: Moment): void {
    const now = thisMoment();
    const leftMs = allowedMs - Math.max(now.monotonicMs - since.monotonicMs, now.wallMs - since.wallMs);
    // After a suspension of either process, the order may be void, or expire before the next one is read.
    if (this.#mayStart && leftMs < Math.max(allowedMs / 2, 2 * BEAT_MS)) return;
    // After a suspension, the lease holder may not know yet that the lease has moved on.
    this.#killIfPastDeadline();
    clearTimeout(this.#limit);
    this.#limit = setTimeout(() => this.#killProgram(), Math.max(0, Math.min(leftMs, TIMER_MS_MAX)));
    this.#limitWallMs = now.wallMs + leftMs;
    if (this.#mayStart) this.#startProgram();
    sendOrder(this.#backup, { allowedMs, since });
  }

  #killIfPastDeadline(): void {
    if (Date.now() > this.#limitWallMs) this.#killProgram();
  }

  #killProgram(): void {
    this.#isCutShort = true;
    this.#sendSignal("SIGKILL");
  }

  #sendSignal(signal: NodeJS.Signals): void {
    this.#hasFamilyGotSigterm ||= signal === "SIGTERM";
    if (signal === "SIGKILL") void killFamily(this.#family);
    else signalFamily(this.#family, signal);
  }

  #startProgram(): void {
    this.#mayStart = false;
    const [file = "", ...args] = this.#program;
    const mark = sharesTerminal() ? randomUUID() : undefined;
    const placement = mark === undefined ? { detached: !SHARES_CONSOLE } : { env: markedEnvironment(mark) };
    const onError = ({ code }: NodeJS.ErrnoException): void => {
      const mayBeBatchFile = process.platform === "win32" && (code === "ENOENT" || code === "EINVAL");
      const reason = mayBeBatchFile ? `${code}. ${BATCH_FILE_ADVICE}` : `${code}`;
      this.#failToStart(reason, code === "ENOENT" ? EXIT_NOT_FOUND : EXIT_CANNOT_START);
    };
    let child: ChildProcess;
    try {
      child = spawn(file, args, { stdio: "inherit", ...placement }).on("error", onError);
    } catch (error) {
      // Node emits only a few errors, and throws the others.
      onError(error as NodeJS.ErrnoException);
      return;
    }
    child.on("exit", async (code, signal) => {
      // The backup may have killed the program while this guard was suspended.
      if (signal === "SIGKILL") this.#killIfPastDeadline();
      await this.#endChildren();
      this.#reportAndExit(code ?? exitCodeOfSignal(signal ?? "SIGKILL"));
    });
    if (child.pid === undefined) return;
    const family = mark === undefined ? { pid: child.pid } : sharedFamily(child.pid, mark);
    this.#family = family;
    report({ family });
    sendOrder(this.#backup, { family });
  }

  /** Ends the processes that the program left behind. */
  async #endChildren(): Promise<void> {
    // The SIGTERM that ended the program may have reached them too, and many programs treat a second one as an order to
    // abort.
    if (await isGoneWithin(this.#family, BROADCAST_MS)) return;
    if (!this.#hasFamilyGotSigterm) {
      if (this.#hasGroupGotSigterm) signalOutsiders(this.#family, "SIGTERM");
      else this.#sendSignal("SIGTERM");
    }
    if (!(await isGoneWithin(this.#family, CHILDREN_MS))) await killFamily(this.#family);
  }

  #failToStart(reason: string, exitCode: number): void {
    process.stderr.write(`mosaik: cannot run the command: ${reason}\n`);
    this.#reportAndExit(exitCode);
  }

  #reportAndExit(exitCode: number): void {
    // An order that is still on its way must not start the program now.
    this.#mayStart = false;
    this.#family = undefined;
    this.#backup?.kill("SIGKILL");
    report({ exitCode, isCutShort: this.#isCutShort }, () => process.exit());
  }
}

function report(given: GuardReport, onSent = (): void => {}): void {
  process.send?.(given, onSent);
}
