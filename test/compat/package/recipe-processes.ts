import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { transformSync } from "esbuild";
import { freePorts } from "../../support/children.ts";

const WAIT_MS = 120_000;
const TYPESCRIPT = { loader: "ts", tsconfigRaw: { compilerOptions: { experimentalDecorators: true } } } as const;
export const NEXT = "node_modules/next/dist/bin/next";
export const NEXT_START = [NEXT, "start", "--hostname", "127.0.0.1"];

export function commonVariables(project: string): NodeJS.ProcessEnv {
  return {
    BETTER_AUTH_TELEMETRY: "0",
    HOST: "127.0.0.1",
    MOSAIK_EXPECT: "3",
    MOSAIK_SECRET: "a secret for three processes",
    MOSAIK_STORAGE: "memory",
    NEXT_MANUAL_SIG_HANDLE: "true",
    NEXT_TELEMETRY_DISABLED: "1",
    NODE_OPTIONS: `--import=${pathToFileURL(join(project, "observe.mjs"))}`,
  };
}

export function writeFiles(project: string, files: Iterable<readonly [path: string, code: string]>): void {
  for (const [path, code] of files) {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    writeFileSync(join(project, path), code);
  }
}

/** Writes the files as JavaScript. */
export function writeRecipe(project: string, files: ReadonlyMap<string, string>): void {
  for (const [path, code] of files) {
    const compiled = path.endsWith(".ts") ? transformSync(code, TYPESCRIPT).code : code;
    writeFiles(project, [[path.replace(/\.ts$/, ".js"), compiled]]);
  }
}

export interface RecipeProcess {
  readonly url: string;
  readonly child: ChildProcess;
  printed: string;
}

export type Three = readonly [RecipeProcess, RecipeProcess, RecipeProcess];

/**
 * Runs `check` once all three processes are ready.
 *
 * @param last - the arguments of the third process
 * @param node - the executable
 */
export async function withThree(
  project: string,
  args: readonly string[],
  last: readonly string[],
  check: (three: Three) => Promise<void>,
  node = process.execPath,
): Promise<void> {
  const ports = await freePorts(6);
  const peers = ports.slice(3).map((port) => `127.0.0.1:${port}`);
  const started: RecipeProcess[] = [];
  const start = (given: readonly string[]): RecipeProcess => {
    const at = started.length;
    const own = { PORT: `${ports[at]}`, MOSAIK_LISTEN: peers[at], MOSAIK_BOOTSTRAP: peers.join() };
    const env = { PATH: process.env["PATH"], ...commonVariables(project), ...own };
    const child = spawn(node, given, { cwd: project, env, detached: true });
    const one = { url: `http://127.0.0.1:${ports[at]}`, child, printed: "" };
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (one.printed += text));
    started.push(one);
    return one;
  };
  const readiness = async (url: string) => (await fetch(`${url}/readyz`).catch(() => undefined))?.status;
  try {
    const first = start(args);
    await until(async () => (await readiness(first.url)) === 503);
    const three = [first, start(args), start(last)] as const;
    for (const { url } of three) await until(async () => (await readiness(url)) === 200);
    await check(three);
  } catch (error) {
    throw new Error(`${last.join(" ")}: ${String(error)}\n${printedBy(started)}`);
  } finally {
    // `next dev` has a child process, so this stops the whole process group.
    for (const { pid, exitCode, signalCode } of started.map(({ child }) => child))
      if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, "SIGKILL");
  }
}

export const printedBy = (all: readonly RecipeProcess[]): string => all.map(({ printed }) => printed).join("\n");

export async function terminate({ child }: RecipeProcess): Promise<void> {
  child.kill("SIGTERM");
  await once(child, "close", { signal: AbortSignal.timeout(WAIT_MS) });
}

export async function until(condition: () => Promise<boolean>): Promise<void> {
  const signal = AbortSignal.timeout(WAIT_MS);
  while (!(await condition())) await sleep(200, undefined, { signal });
}
