// Runs `mosaik leader` at a real pseudo-terminal, which script(1) provides, and inspects its processes.
import { ok } from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { program } from "../program.ts";
import { tool } from "./programs.ts";

const DEADLINE_MS = 60_000;
export const quoted = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;

export function underLeader(...command: string[]): string {
  const { options, path } = program("src/cli/index.ts");
  const leader = "leader job --expect 1 --network terminal --listen 127.0.0.1:0 --".split(" ");
  return [process.execPath, ...options, path, ...leader, ...command].map(quoted).join(" ");
}

export async function until(isDone: () => boolean, explain: () => string): Promise<void> {
  for (const endMs = Date.now() + DEADLINE_MS; !isDone(); await sleep(20)) ok(Date.now() < endMs, explain());
}

export function atTerminal(t: TestContext, line: string, nodeOptions = "") {
  const env = { PATH: process.env["PATH"], SHELL: "/bin/sh", NODE_OPTIONS: nodeOptions };
  const script = spawn(tool("script").path, ["-qec", line, "/dev/null"], { env });
  t.after(() => script.kill("SIGKILL"));
  let screen = "";
  script.stdout.on("data", (text) => (screen += text));
  return {
    type: (text: string) => script.stdin.write(text),
    screen: () => screen,
    async shows(pattern: RegExp): Promise<readonly string[]> {
      await until(
        () => pattern.test(screen),
        () => `${pattern} is not in: ${screen}`,
      );
      return pattern.exec(screen)?.slice(1) ?? [];
    },
  };
}

/** The state and the parent of a process. */
export function statOf(pid: string): readonly string[] {
  try {
    return readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
  } catch {
    return ["X"];
  }
}
export const isAlive = (pid: string): boolean => !["X", "Z"].includes(statOf(pid)[0] ?? "");
