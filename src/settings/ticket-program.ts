// Runs the program in MOSAIK_TICKET_PROGRAM, which prints a token for this node.
//
// Its output may be a secret, so no error quotes it. For example, if the program prints a token and then exits with
// code 1, the error reports only that code.
import { type ExecFileException, execFile } from "node:child_process";
import type { PeerId } from "../identity/index.ts";

const PROGRAM = { timeout: 20_000, maxBuffer: 64 * 1_024, killSignal: "SIGKILL" } as const;

/** Runs a program with the peer's id as its last argument, and returns its output. */
export async function runTicketProgram([file = "", ...args]: readonly string[], self: PeerId): Promise<string> {
  try {
    // Node throws most errors of a failed start, and passes only a few to the callback.
    return await new Promise((resolve, reject) => {
      const child = execFile(file, [...args, self], PROGRAM, (error, stdout) =>
        error === null ? resolve(stdout) : reject(error),
      );
      child.stdin?.end();
    });
  } catch (error) {
    throw new Error(whyFailed(error as ExecFileException));
  }
}

function whyFailed({ code, killed, signal }: ExecFileException): string {
  if (typeof code === "number")
    return `it exited with code ${code}; run it manually with a peer id as its last argument`;
  if (typeof code !== "string")
    return killed ? `it timed out after ${PROGRAM.timeout / 1_000} s` : `it was killed by ${signal}`;
  const advice = process.platform === "win32" ? ', so a batch file needs \'["cmd", "/c", "FILE"]\'' : "";
  return `it could not be started (${code}); note that it is run without a shell${advice}`;
}
