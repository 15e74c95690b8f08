// Runs a program that a variable names, which prints a token or a bucket's credentials.
//
// Its output may be a secret, so no error quotes it. For example, if the program prints a token and then exits with
// code 1, the error reports only that code.
import { type ExecFileException, execFile } from "node:child_process";

const PROGRAM = { timeout: 20_000, maxBuffer: 64 * 1_024, killSignal: "SIGKILL" } as const;

/**
 * Returns the program's output.
 *
 * @param howToDebug - the advice if it exits with an error
 */
export async function runProgram(
  [file = "", ...args]: readonly string[],
  howToDebug: string,
  signal?: AbortSignal,
): Promise<string> {
  try {
    // Node throws most errors of a failed start, and passes only a few to the callback.
    return await new Promise((resolve, reject) => {
      const child = execFile(file, args, { ...PROGRAM, signal }, (error, stdout) =>
        error === null ? resolve(stdout) : reject(error),
      );
      child.stdin?.end();
    });
  } catch (error) {
    throw new Error(whyFailed(error as ExecFileException, howToDebug));
  }
}

function whyFailed({ code, killed, signal }: ExecFileException, howToDebug: string): string {
  if (typeof code === "number") return `it exited with code ${code}; ${howToDebug}`;
  if (typeof code !== "string")
    return killed ? `it timed out after ${PROGRAM.timeout / 1_000} s` : `it was killed by ${signal}`;
  if (code === "ERR_CHILD_PROCESS_STDIO_MAXBUFFER") return `it printed more than ${PROGRAM.maxBuffer / 1_024} KiB`;
  const advice = process.platform === "win32" ? ', so a batch file needs \'["cmd", "/c", "FILE"]\'' : "";
  return `it could not be started (${code}); note that it is run without a shell${advice}`;
}
