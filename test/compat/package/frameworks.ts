// Each recipe of docs/guides/frameworks.md, as three processes with the packed library.
import { deepEqual, equal } from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { transformSync } from "esbuild";
import { recipeOf } from "../../lint/docs/recipes.ts";
import { freePorts } from "../../support/children.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

const WAIT_MS = 120_000;
const TYPESCRIPT = { loader: "ts", tsconfigRaw: { compilerOptions: { experimentalDecorators: true } } } as const;
const NEXT = "node_modules/next/dist/bin/next";
const NEXT_START = [NEXT, "start", "--hostname", "127.0.0.1"];

export const FRAMEWORKS: Trial = {
  name: "frameworks",
  async run({ folder, pack }) {
    const project = await copyProject("frameworks", folder);
    await installWithNpm(project, pack);
    await checkRecipes(project);
    await checkNestQueue(project);
  },
};

/** @param project - has mosaik and the frameworks installed */
export async function checkRecipes(project: string): Promise<void> {
  for (const heading of ["Fastify", "Hono", "NestJS", "Next.js"]) {
    writeRecipe(project, heading);
    const args = [heading === "NestJS" ? "main.js" : "server.js"];
    if (heading !== "Next.js") await checkThree(project, args, args);
  }
  await run(project, process.execPath, [NEXT, "build"], commonVariables(project));
  await checkThree(project, NEXT_START, NEXT_START);
  await checkThree(project, NEXT_START, [NEXT, "dev", "--hostname", "127.0.0.1"], async (url) => {
    const route = join(project, "app/route.js");
    appendFileSync(join(project, "cluster.js"), "export const edited = true;\n");
    writeFileSync(route, readFileSync(route, "utf8").replace("{ visits: ", "{ edited: true, visits: "));
    await until(async () => (await (await fetch(url)).text()).includes("edited"));
  });
}

function commonVariables(project: string): NodeJS.ProcessEnv {
  return {
    HOST: "127.0.0.1",
    MOSAIK_EXPECT: "3",
    MOSAIK_SECRET: "a secret for three processes",
    NEXT_MANUAL_SIG_HANDLE: "true",
    NEXT_TELEMETRY_DISABLED: "1",
    NODE_OPTIONS: `--import=${pathToFileURL(join(project, "observe.mjs"))}`,
  };
}

function writeRecipe(project: string, heading: string): void {
  for (const [path, code] of recipeOf(heading)) {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    const compiled = path.endsWith(".ts") ? transformSync(code, TYPESCRIPT).code : code;
    writeFileSync(join(project, path.replace(/\.ts$/, ".js")), compiled);
  }
}

interface RecipeProcess {
  readonly url: string;
  readonly child: ChildProcess;
  printed: string;
}

type Three = readonly [RecipeProcess, RecipeProcess, RecipeProcess];

/** Runs `check` once all three processes are ready. @param last - the arguments of the third process */
async function withThree(
  project: string,
  args: readonly string[],
  last: readonly string[],
  check: (three: Three) => Promise<void>,
): Promise<void> {
  const ports = await freePorts(6);
  const peers = ports.slice(3).map((port) => `127.0.0.1:${port}`);
  const started: RecipeProcess[] = [];
  const start = (given: readonly string[]): RecipeProcess => {
    const at = started.length;
    const own = { PORT: `${ports[at]}`, MOSAIK_LISTEN: peers[at], MOSAIK_BOOTSTRAP: peers.join() };
    const env = { PATH: process.env["PATH"], ...commonVariables(project), ...own };
    const child = spawn(process.execPath, given, { cwd: project, env, detached: true });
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

const printedBy = (all: readonly RecipeProcess[]): string => all.map(({ printed }) => printed).join("\n");

async function terminate({ child }: RecipeProcess): Promise<void> {
  child.kill("SIGTERM");
  await once(child, "close", { signal: AbortSignal.timeout(WAIT_MS) });
}

/** @param more - a further check of the third process */
function checkThree(
  project: string,
  args: readonly string[],
  last: readonly string[],
  more?: (url: string) => Promise<void>,
): Promise<void> {
  const visit = async (url: string) => ((await (await fetch(url)).json()) as { visits: number }).visits;
  return withThree(project, args, last, async (three) => {
    const [leaving, , third] = three;
    const counts = [];
    for (const { url } of three) counts.push(await visit(url));
    deepEqual(counts, [1, 2, 3]);
    await more?.(third.url);
    const before = await visit(third.url);
    await terminate(leaving);
    equal(printedBy(three).match(/^network closed$/gm)?.length, 1);
    equal(await visit(third.url), before + 1);
    equal(printedBy(three).match(/^network started$/gm)?.length, 3);
  });
}

/** A process that gets SIGTERM finishes its job before its other providers close, and no other process repeats the job. */
export function checkNestQueue(project: string): Promise<void> {
  writeRecipe(project, "NestJS with a job queue");
  const invite = async ({ url }: RecipeProcess, to: string) =>
    equal((await fetch(`${url}/invite/${to}`, { method: "POST" })).status, 201);
  return withThree(project, ["mail.js"], ["mail.js"], async (three) => {
    await invite(three[0], "ada");
    await until(async () => printedBy(three).includes("sending to ada"));
    const busy = three.find(({ printed }) => printed.includes("sending to ada")) as RecipeProcess;
    await terminate(busy);
    const steps = busy.printed.match(/^(sent to ada|mailer closed|network closed)$/gm);
    deepEqual(steps, ["sent to ada", "mailer closed", "network closed"]);
    await invite(three.find((one) => one !== busy) as RecipeProcess, "bob");
    await until(async () => printedBy(three).includes("sent to bob"));
    equal(printedBy(three).match(/^sending to ada$/gm)?.length, 1);
  });
}

async function until(condition: () => Promise<boolean>): Promise<void> {
  const signal = AbortSignal.timeout(WAIT_MS);
  while (!(await condition())) await sleep(200, undefined, { signal });
}
