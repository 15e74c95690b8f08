// The Nuxt recipe of examples/recipes, with the pack and the newest Nuxt.
import { deepEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { recipeIn } from "../../lint/docs/recipes.ts";
import { freePorts } from "../../support/children.ts";
import { nodeOf } from "./nodes.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { type Three, until, withThree, writeFiles } from "./recipe-processes.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";
import { checkVisits } from "./visits.ts";

/** Nuxt 4 does not run on Node 20. */
const NODE = "24.24.0";
const NUXT_BIN = "node_modules/nuxt/bin/nuxt.mjs";
const OBSERVE = join(import.meta.dirname, "projects/frameworks/observe.mjs");
const VARIABLES = { NODE_OPTIONS: "--import=./observe.mjs", NUXT_TELEMETRY_DISABLED: "1", NO_UPDATE_NOTIFIER: "1" };

export const NUXT: Trial = {
  name: "frameworks: newest Nuxt",
  async run({ folder, pack }) {
    const node = nodeOf(NODE);
    const project = await copyProject("nuxt", folder);
    await installWithNpm(project, pack);
    cpSync(OBSERVE, join(project, "observe.mjs"));
    writeFiles(project, recipeIn("nuxt"));

    const { stdout, stderr } = await run(project, node, [NUXT_BIN, "build"], VARIABLES);
    doesNotMatch(stdout, /network started/);
    match(stderr, /a prerendered page cannot use the cluster/);
    doesNotMatch(stderr, /readyz/);
    match(readFileSync(join(project, ".output/public/about/index.html"), "utf8"), /About the shop/);
    // Outside the project, so that it cannot use the project's packages or migrations.
    const output = mkdtempSync(join(folder, "output-"));
    cpSync(join(project, ".output"), output, { recursive: true, verbatimSymlinks: true });
    rmSync(join(project, ".output"), { recursive: true });
    cpSync(OBSERVE, join(output, "server/observe.mjs"));
    await withThree(join(output, "server"), ["index.mjs"], ["index.mjs"], checkServing, node);

    const counts = { save: 0, order: 0, visits: 0 };
    await checkSaves(project, node, counts, { saves: 20 });
    // With this variable, Nitro terminates the old thread without waiting for its node to close.
    await checkSaves(project, node, counts, { saves: 5, variables: { CI: "1" } });
    ok(existsSync(join(project, ".data/mosaik")));
  },
};

async function checkServing(three: Three): Promise<void> {
  // Concurrently, because each process opens the database with its first order.
  const answers = await Promise.all(three.map(({ url }) => read(`${url}/api/order`)));
  deepEqual(answers.map((answer) => answer?.order).sort(), [1, 2, 3]);
  await checkVisits(three, { visits: "/api/visits", events: "/api/events", late: "/api/late" });
}

/** The number of the last save, and the highest values that the server has acknowledged. */
type Counts = Record<"save" | "order" | "visits", number>;

/** Undefined if the request has failed, as it may during a save. */
async function read(url: string): Promise<Partial<Counts> | undefined> {
  const response = await fetch(url, { headers: { accept: "application/json" } }).catch(() => undefined);
  const body = await response?.json().catch(() => undefined);
  return response?.ok === true ? (body as Partial<Counts>) : undefined;
}

/** Runs `nuxt dev`, and keeps writing to a collection and a database through each save. */
async function checkSaves(
  project: string,
  node: string,
  counts: Counts,
  { saves, variables }: { readonly saves: number; readonly variables?: NodeJS.ProcessEnv },
): Promise<void> {
  const [port] = await freePorts(1);
  const env = { PATH: process.env["PATH"], ...VARIABLES, ...variables };
  const args = [NUXT_BIN, "dev", "--host", "127.0.0.1", "--port", `${port}`];
  const child = spawn(node, args, { cwd: project, env, detached: true });
  const closed = once(child, "close");
  const kill = () => child.pid !== undefined && child.exitCode === null && process.kill(-child.pid, "SIGKILL");
  process.once("exit", kill);
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (printed += text));

  const write = async (name: "order" | "visits") => {
    const answer = await read(`http://127.0.0.1:${port}/api/${name}`);
    const count = answer?.[name];
    if (count === undefined) return undefined;
    ok(count > counts[name], `after save ${counts.save}, \`${name}\` went from ${counts[name]} to ${count}`);
    counts[name] = count;
    return answer;
  };
  const runsLastSave = async () => {
    equal(child.exitCode, null);
    const [order, visit] = await Promise.all([write("order"), write("visits")]);
    return order?.save === counts.save && visit !== undefined;
  };
  try {
    await until(runsLastSave);
    const route = join(project, "server/api/order.get.js");
    for (let left = saves; left > 0; left--) {
      writeFileSync(route, readFileSync(route, "utf8").replace(/save: \d+/, `save: ${++counts.save}`));
      await until(runsLastSave);
    }
    ok((printed.match(/^network started$/gm)?.length ?? 0) > saves, "each save starts a node");
    doesNotMatch(printed, /pm2|data-dir-locked|storage-failed/);
  } catch (error) {
    throw new Error(`${printed}\n${(error as Error).stack}`);
  } finally {
    process.off("exit", kill);
    kill();
    await closed;
  }
}
