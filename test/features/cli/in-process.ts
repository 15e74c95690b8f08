// Runs `mosaik` in the test's own process, which is much cheaper than starting one. A test that is about signals, standard input or a guard needs a real process.
import { main } from "../../../src/cli/main.ts";
import type { EndSignals } from "../../../src/cli/signals.ts";
import type { Variables } from "../../../src/settings/index.ts";
import type { Ended } from "../../support/children.ts";

export interface Started {
  /** Grows while the command runs. */
  readonly printed: Omit<Ended, "exitCode">;
  readonly ended: Promise<number>;
}

/** @param signal - stands for Ctrl-C */
export function startMain(
  args: readonly string[],
  variables: Variables,
  signal = new AbortController().signal,
): Started {
  const printed = { stdout: "", stderr: "" };
  const writer = (name: keyof typeof printed) => ({ write: (text: string) => (printed[name] += text) });
  const signals = { asked: signal, delayTermination: (_graceMs) => signal } as EndSignals;
  return { printed, ended: main(args, { variables, stdout: writer("stdout"), stderr: writer("stderr"), signals }) };
}

/** Runs the command to its end. */
export async function runMain(args: readonly string[], variables: Variables = {}): Promise<Ended> {
  const { printed, ended } = startMain(args, variables);
  return { exitCode: await ended, ...printed };
}
