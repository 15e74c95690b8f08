// Each recipe of docs/guides/frameworks.md, as three processes with the packed library.
import { deepEqual, equal } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { transformSync } from "esbuild";
import { freePorts } from "../children.ts";
import { recipeOf } from "../docs/recipes.ts";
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
  },
};

/** @param project - has mosaik and the frameworks installed */
export async function checkRecipes(project: string): Promise<void> {
  for (const heading of ["Fastify", "Hono", "NestJS", "Next.js"]) {
    for (const [path, code] of recipeOf(heading)) {
      mkdirSync(dirname(join(project, path)), { recursive: true });
      const compiled = path.endsWith(".ts") ? transformSync(code, TYPESCRIPT).code : code;
      writeFileSync(join(project, path.replace(/\.ts$/, ".js")), compiled);
    }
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
    MOSAIK_SECRET: "a secret for three processes",
    NEXT_MANUAL_SIG_HANDLE: "true",
    NEXT_TELEMETRY_DISABLED: "1",
    NODE_OPTIONS: `--import=${pathToFileURL(join(project, "observe.mjs"))}`,
  };
}

/** @param last - the arguments of the third process @param more - a further check of the third process */
async function checkThree(
  project: string,
  args: readonly string[],
  last: readonly string[],
  more?: (url: string) => Promise<void>,
): Promise<void> {
  const ports = await freePorts(6);
  const peers = ports.slice(3).map((port) => `127.0.0.1:${port}`);
  const urls = ports.slice(0, 3).map((port) => `http://127.0.0.1:${port}`);
  const [first = "", , third = ""] = urls;
  let printed = "";
  const start = (at: number, given: readonly string[]) => {
    const own = { PORT: `${ports[at]}`, MOSAIK_LISTEN: peers[at], MOSAIK_BOOTSTRAP: peers.join() };
    const env = { PATH: process.env["PATH"], ...commonVariables(project), ...own };
    const child = spawn(process.execPath, given, { cwd: project, env, detached: true });
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (printed += text));
    return child;
  };
  const readiness = async (url: string) => (await fetch(`${url}/readyz`).catch(() => undefined))?.status;
  const visit = async (url: string) => ((await (await fetch(url)).json()) as { visits: number }).visits;
  const leaving = start(0, args);
  const children = [leaving];
  try {
    await until(async () => (await readiness(first)) === 503);
    children.push(start(1, args), start(2, last));
    for (const url of urls) await until(async () => (await readiness(url)) === 200);
    const counts = [];
    for (const url of urls) counts.push(await visit(url));
    deepEqual(counts, [1, 2, 3]);
    await more?.(third);
    const before = await visit(third);
    leaving.kill("SIGTERM");
    await once(leaving, "close", { signal: AbortSignal.timeout(WAIT_MS) });
    equal(printed.match(/^network closed$/gm)?.length, 1);
    equal(await visit(third), before + 1);
    equal(printed.match(/^network started$/gm)?.length, 3);
  } catch (error) {
    throw new Error(`${last.join(" ")}: ${String(error)}\n${printed}`);
  } finally {
    // `next dev` has a child process, so this stops the whole process group.
    const running = children.filter((child) => child.exitCode === null && child.signalCode === null);
    for (const { pid } of running) if (pid !== undefined) process.kill(-pid, "SIGKILL");
  }
}

async function until(condition: () => Promise<boolean>): Promise<void> {
  const signal = AbortSignal.timeout(WAIT_MS);
  while (!(await condition())) await sleep(200, undefined, { signal });
}
