import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { PASSED_SIGNALS } from "./signals.ts";

/** The time that a sender may take to get from `mosaik` to the other processes. */
export const BROADCAST_MS = 200;
/** A busy `mosaik` may report a signal this much later than the witness. */
const LATE_MS = 1_000;

/** Prints the signals that it gets, until its input closes. */
const SCRIPT = `for name; do trap "echo SIG$name; caught=1" $name; done; caught=1; while [ "$caught" ]; do caught=; read line; done`;

/**
 * Detects signals that were sent to all processes, as systemd does, or to a whole job, as Ctrl-C does. Those must not
 * be delivered twice.
 *
 * Node does not expose a signal's sender, so an idle shell serves as the witness. The guard itself would not do,
 * because `killall node` reaches it but not the program. Without a shell, every signal is forwarded.
 */
export class SignalBroadcastDetector {
  #seen: { readonly name: string; readonly atMs: number }[] = [];

  /** @param detached - the witness gets its own process group, so it misses signals for this one */
  constructor(detached: boolean, onSignal: (name: string) => void) {
    const names = PASSED_SIGNALS.map((name) => name.slice("SIG".length));
    const shell = spawn("/bin/sh", ["-c", SCRIPT, "sh", ...names], {
      stdio: ["pipe", "pipe", "ignore"],
      env: {},
      detached,
    });
    shell.on("error", () => {});
    createInterface({ input: shell.stdout }).on("line", (name) => {
      this.#seen = [...this.#recentSignals(), { name, atMs: performance.now() }];
      onSignal(name);
    });
  }

  /** Whether a signal that `mosaik` has just received has reached the witness too. */
  async wasBroadcast(name: NodeJS.Signals): Promise<boolean> {
    await sleep(BROADCAST_MS);
    this.#seen = this.#recentSignals();
    const at = this.#seen.findIndex((one) => one.name === name);
    if (at >= 0) this.#seen.splice(at, 1);
    return at >= 0;
  }

  #recentSignals(): { readonly name: string; readonly atMs: number }[] {
    return this.#seen.filter(({ atMs }) => performance.now() - atMs < BROADCAST_MS + LATE_MS);
  }
}
