// Child processes in tests: start them, read their output and messages, and end them.
import { type ChildProcess, type ChildProcessByStdio, fork, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { createInterface, type Interface } from "node:readline";
import type { Readable } from "node:stream";
import { program } from "./program.ts";
import { ROOT } from "./root.ts";

/** A child whose stdout the test reads. Its stderr goes to the test's own. */
export type PipedChild = ChildProcessByStdio<null, Readable, null>;

export interface Ended {
  readonly exitCode: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Starts Node in the root of the repository. `env` is the child's whole environment. */
export function spawnNode(args: readonly string[], env: NodeJS.ProcessEnv = process.env): PipedChild {
  return spawn(process.execPath, args, { cwd: ROOT, env, stdio: ["ignore", "pipe", "inherit"] });
}

/** Starts a TypeScript file, as described at `program`. `extraEnv` is added to this process's environment. */
export function spawnProgram(file: string, args: readonly string[] = [], extraEnv: NodeJS.ProcessEnv = {}): PipedChild {
  const { options, path } = program(file);
  return spawnNode([...options, path, ...args], { ...process.env, ...extraEnv });
}

/** Like `spawnProgram`, but the child talks through messages, and its output goes to the test's own. */
export function forkProgram(
  file: string,
  args: readonly string[] = [],
  extraEnv: NodeJS.ProcessEnv = {},
): ChildProcess {
  const { options, path } = program(file);
  return fork(path, args, { execArgv: options, env: { ...process.env, ...extraEnv } });
}

/** Waits for the next message. Messages that arrived before this call are lost. */
export async function nextMessage<T>(child: ChildProcess, options: { signal?: AbortSignal } = {}): Promise<T> {
  const [message] = await once(child, "message", options);
  return message;
}

/** The lines of stdout. Start reading before the next `await`, or lines may be lost. */
export function linesOf({ stdout }: ChildProcess): Interface {
  if (stdout === null) throw new Error("the child's stdout is not piped");
  return createInterface({ input: stdout });
}

/** Waits for a running child to end, and returns everything that it printed. */
export async function endOf(child: ChildProcess): Promise<Ended> {
  const [[exitCode], stdout, stderr] = await Promise.all([
    once(child, "close"),
    textOf(child.stdout),
    textOf(child.stderr),
  ]);
  return { exitCode, stdout, stderr };
}

async function textOf(stream: Readable | null): Promise<string> {
  return stream === null ? "" : (await stream.setEncoding("utf8").toArray()).join("");
}

/** Sends a signal and waits for the exit, unless the child has already exited or never started. */
export async function kill(child: ChildProcess, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) return;
  const exit = once(child, "exit");
  child.kill(signal);
  await exit;
}

/** Collects children, so that a test can kill whichever are left when it ends. */
export class Children {
  readonly #all: ChildProcess[] = [];

  add<Child extends ChildProcess>(child: Child): Child {
    this.#all.push(child);
    return child;
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#all.splice(0).map((child) => kill(child)));
  }
}

/** Distinct ports that were free a moment ago. */
export async function freePorts(count: number): Promise<readonly number[]> {
  const first = await freePortRange(count);
  return Array.from({ length: count }, (_, at) => first + at);
}

export function freePort(): Promise<number> {
  return freePortRange(1);
}

/** The first of `count` consecutive ports that were free a moment ago. They are below those that the system assigns to outgoing connections. */
export async function freePortRange(count: number): Promise<number> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const first = randomInt(20_000, 32_000);
    const servers = Array.from({ length: count }, (_, at) => createServer().listen(first + at, "127.0.0.1"));
    const results = await Promise.allSettled(servers.map((server) => once(server, "listening")));
    await Promise.all(servers.map((server) => once(server.close(), "close")));
    if (results.every(({ status }) => status === "fulfilled")) return first;
  }
  throw new Error(`found no ${count} consecutive free ports`);
}
