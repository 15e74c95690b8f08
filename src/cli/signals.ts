import { constants } from "node:os";
import { EXIT } from "../terminal/index.ts";

/** Ctrl-Break on Windows corresponds to Ctrl-\ elsewhere. */
const QUIT = "SIGBREAK" in constants.signals ? "SIGBREAK" : "SIGQUIT";
export const END_SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGHUP", QUIT];
/** Signals that `mosaik` itself does not use. */
const OTHER_SIGNALS: readonly NodeJS.Signals[] = ["SIGUSR1", "SIGUSR2", "SIGWINCH"];
/** Signals that `mosaik` forwards to a program that it runs. */
export const PASSED_SIGNALS = [...END_SIGNALS, ...OTHER_SIGNALS];

/** The exit code that shells report for a signal. */
export function exitCodeOfSignal(name: NodeJS.Signals): number {
  return 128 + constants.signals[name];
}

/** Whether a write failed because its reader is gone. On Windows, older versions of libuv report that as `EOF`. */
export function isBrokenPipe(code: string | undefined): boolean {
  return code === "EPIPE" || code === "EOF";
}

/** Handles termination signals. The first starts a graceful shutdown, and the second exits immediately. */
export class EndSignals {
  readonly #asked = new AbortController();
  readonly #stopping = new AbortController();
  #graceMs = 0;
  #receiver: ((name: NodeJS.Signals) => void) | undefined;

  constructor() {
    for (const name of END_SIGNALS) process.on(name, () => this.#onSignal(name));
    // Without a handler, SIGUSR1 would open Node's debugger and SIGUSR2 would kill a process that is still waiting to
    // run its program.
    for (const name of OTHER_SIGNALS) process.on(name, () => this.#receiver?.(name));
    // pm2's `shutdown_with_message` replaces the signal, which Windows cannot deliver.
    if (process.env["pm_id"] !== undefined)
      process.on("message", (message) => message === "shutdown" && this.#onSignal("SIGTERM"));
  }

  /** Aborts with the first signal, or after the grace period of `delayTermination`. */
  get asked(): AbortSignal {
    return this.#asked.signal;
  }

  /** The exit code for a command that a signal ended. Undefined: none came. */
  get exitCode(): number | undefined {
    const { aborted, reason } = this.#asked.signal;
    if (!aborted) return undefined;
    return reason === "SIGPIPE" ? EXIT.done : exitCodeOfSignal(reason);
  }

  /**
   * Lets the command's work continue for `graceMs` after SIGTERM.
   *
   * @returns a signal that aborts without that delay
   */
  delayTermination(graceMs: number): AbortSignal {
    this.#graceMs = graceMs;
    return this.#stopping.signal;
  }

  /** Stops the command quietly, because its output is no longer read. */
  endQuietly(): void {
    this.#stop("SIGPIPE");
  }

  /** Forwards all signals to `receiver` until the returned function is called. */
  passTo(receiver: (name: NodeJS.Signals) => void): () => void {
    this.#receiver = receiver;
    return () => {
      this.#receiver = undefined;
    };
  }

  #onSignal(name: NodeJS.Signals): void {
    if (this.#receiver !== undefined) this.#receiver(name);
    else if (this.#stopping.signal.aborted) process.exit(exitCodeOfSignal(name));
    else this.#stop(name);
  }

  #stop(name: NodeJS.Signals): void {
    if (name === "SIGTERM" && this.#graceMs > 0) setTimeout(() => this.#asked.abort(name), this.#graceMs);
    else this.#asked.abort(name);
    this.#stopping.abort(name);
  }
}
