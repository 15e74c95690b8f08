#!/usr/bin/env node
/**
 * The `mosaik` command-line tool. It loads the library only for commands that need it, so
 * that help and completion start quickly.
 */
import { whenAborted } from "../env/index.ts";
import { EXIT } from "../terminal/index.ts";
import { main } from "./main.ts";
import { GUARD, runGuard } from "./process-guard.ts";
import { EndSignals, isBrokenPipe } from "./signals.ts";

const FLUSH_MS = 1_000;

const [first, ...rest] = process.argv.slice(2);
if (first === GUARD && process.send !== undefined) runGuard(rest);
else runCommand();

function runCommand(): void {
  const signals = new EndSignals();
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    // Exit quietly when the pipe is closed, as in `mosaik listen prices | head -1`.
    if (isBrokenPipe(error.code)) return signals.endQuietly();
    process.stderr.write(`mosaik: cannot write the output: ${error.message}\n`);
    process.exit(EXIT.no);
  });
  process.stderr.on("error", () => {});
  const { env: variables, stdout, stderr } = process;
  // Node would otherwise exit with 0 in the middle of a command.
  const idle = new Promise((resolve) => process.once("beforeExit", resolve));
  void main(process.argv.slice(2), { variables, stdout, stderr, signals, idle }).then((exitCode) => {
    process.exitCode = exitCode;
    // Flush first, so that a pipe gets all output and a full disk is reported.
    stdout.write("", () => setImmediate(() => process.exit()));
    // After a signal, a reader that has stalled must not keep the process alive.
    whenAborted(signals.asked, () => setTimeout(() => process.exit(), FLUSH_MS));
  });
}
