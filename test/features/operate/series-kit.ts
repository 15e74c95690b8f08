/** Runs the commands for a series inside the test's process. */
import { main } from "../../../src/cli/main.ts";
import type { EndSignals } from "../../../src/cli/signals.ts";

export function callOf(asked = new AbortController().signal): { signals: EndSignals } {
  return { signals: { asked, delayTermination: (_graceMs) => asked } as EndSignals };
}

/** @param isDone - sees the output so far, and stops the command like Ctrl-C */
export async function run(
  args: readonly string[],
  variables: Record<string, string> = {},
  isDone = (_text: string): boolean => false,
): Promise<{ exitCode: number; text: string }> {
  const stop = new AbortController();
  let text = "";
  const stream = {
    write(more: string): void {
      text += more;
      if (isDone(text)) stop.abort("SIGINT");
    },
  };
  const exitCode = await main(args, { variables, stdout: stream, stderr: stream, ...callOf(stop.signal) });
  return { exitCode, text };
}
