// Follows docs/guides/nestjs.md with the pack and the newest libraries.
import { deepEqual, doesNotMatch, equal, ok } from "node:assert/strict";
import { spawn } from "node:child_process";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { recipeIn } from "../../lint/docs/recipes.ts";
import { freePorts } from "../../support/children.ts";
import { stopUnderLoad } from "../../support/keep-alive.ts";
import { ROOT } from "../../support/root.ts";
import { ShopProcesses, type ShopProgram, SLOTS } from "./application-processes.ts";
import { expectEnd, openEventStream } from "./event-streams.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { printedBy, until, withThree } from "./recipe-processes.ts";
import { run } from "./run.ts";
import { checkThrottler } from "./stores.ts";
import type { Trial } from "./trial.ts";

/** After its shutdown hooks, Nest raises the signal again. */
const PROGRAM: ShopProgram = { args: ["dist/main.js"], database: "orders", exit: [null, "SIGTERM"] };
/** A reused connection could belong to a process that has just been replaced. */
const HEADERS = { "content-type": "application/json", connection: "close" };

export const NESTJS: Trial = {
  name: "frameworks: newest NestJS",
  async run({ folder, pack }) {
    const project = await copyProject("nestjs", folder);
    await install(project, pack);
    await checkWatchMode(project); // also compiles the application
    await run(project, process.execPath, ["lifecycle.test.js"]);
    await checkRollingRestart(project);
    await withThree(project, ["throttled.js"], ["throttled.js"], checkThrottler);
  },
};

async function install(project: string, pack: string): Promise<void> {
  const guide = readFileSync(join(ROOT, "docs/guides/nestjs.md"), "utf8");
  const unindent = (code: string) => code.replace(/^ +/gm, "");
  const source = unindent([...recipeIn("nestjs").values()].join(""));
  for (const [, excerpt = ""] of guide.matchAll(/^```typescript\n(?!\/\/)(.*?)^```$/gms))
    ok(source.includes(unindent(excerpt)), `the example does not contain this excerpt:\n${excerpt}`);

  cpSync(join(ROOT, "examples/recipes/nestjs"), project, { recursive: true });
  for (const [, path = "", code = ""] of guide.matchAll(/^```typescript\n\/\/ (\S+)\n(.*?)^```$/gms))
    writeFileSync(join(project, path), code);
  cpSync(join(import.meta.dirname, "projects/frameworks/observe.mjs"), join(project, "observe.mjs"));
  cpSync(join(import.meta.dirname, "projects/stores/latency.js"), join(project, "latency.js"));
  writeFileSync(join(project, "package.json"), "{}");
  await installWithNpm(project, pack);
  const [, commands = ""] = /^```sh\n(.*?)^```$/ms.exec(guide) ?? [];
  await run(project, "sh", ["-ec", commands], { npm_config_ignore_scripts: "true", npm_config_audit: "false" });
}

const openStream = (url: string) => openEventStream(`${url}/orders/events`, "event: reload");

async function placeOrder(url: string, item = "tea", status = 201): Promise<string> {
  const response = await fetch(`${url}/orders`, { method: "POST", headers: HEADERS, body: JSON.stringify({ item }) });
  equal(response.status, status);
  return ((await response.json()) as { id: string }).id;
}

function expectShipped(url: string, ids: readonly string[]): Promise<void> {
  return until(async () => {
    const orders = (await (await fetch(`${url}/orders`, { headers: HEADERS })).json()) as Record<string, string>[];
    deepEqual(orders.map(({ id }) => id).sort(), ids.toSorted());
    return orders.every(({ status }) => status === "shipped");
  });
}

/** A save with an open event stream starts the new code, which has the old orders. */
async function checkWatchMode(project: string): Promise<void> {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const env = { PATH: process.env["PATH"], PORT: `${port}`, MOSAIK_DATA_DIR: ".mosaik" };
  const child = spawn("node_modules/.bin/nest", ["start", "--watch"], { cwd: project, env, detached: true });
  const kill = () => child.pid !== undefined && child.exitCode === null && process.kill(-child.pid, "SIGKILL");
  process.once("exit", kill);
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (printed += text));
  const waitForLine = (text: string) =>
    until(async () => {
      doesNotMatch(printed, /Found [1-9]\d* error|ERROR/);
      equal(child.exitCode, null);
      return printed.includes(text);
    });
  try {
    await waitForLine("orders waiting");
    const stream = await openStream(url);
    await placeOrder(url, "", 400);
    const before = await placeOrder(url);
    await waitForLine(`shipping tea for order ${before}`);
    const task = join(project, "src/report.task.ts");
    writeFileSync(task, readFileSync(task, "utf8").replace("orders waiting", "edited orders waiting"));
    await expectEnd(stream);
    await waitForLine("edited orders waiting");
    await expectShipped(url, [before, await placeOrder(url)]);
  } catch (error) {
    throw new Error(`${printed}\n${(error as Error).stack}`);
  } finally {
    process.off("exit", kill);
    kill();
  }
}

/** Replaces each process while all have an open event stream, and the other two take orders. */
async function checkRollingRestart(project: string): Promise<void> {
  await using shop = new ShopProcesses(project, await freePorts(6), PROGRAM);
  try {
    await Promise.all(SLOTS.map((slot) => shop.start(slot)));
    const streams = await Promise.all(SLOTS.map((slot) => openStream(shop.urlOf(slot))));
    const ids: string[] = [];
    for (const slot of SLOTS) {
      const restart = async () => {
        await stopUnderLoad(`${shop.urlOf(slot)}/readyz`, () => shop.stop(slot));
        await expectEnd(streams[slot]);
        await shop.start(slot);
        return (streams[slot] = await openStream(shop.urlOf(slot)));
      };
      const restarted = restart();
      try {
        while (!(await Promise.race([restarted, sleep(200)])))
          for (const other of SLOTS) if (other !== slot) ids.push(await placeOrder(shop.urlOf(other)));
      } finally {
        await restarted;
      }
      const id = await placeOrder(shop.urlOf(slot));
      ids.push(id);
      await until(async () => streams.every(({ text }) => text.includes(id)));
    }
    for (const slot of SLOTS) await expectShipped(shop.urlOf(slot), ids);
    deepEqual(shop.printed.match(/(?<=shipping tea for order )[\w-]+/g)?.sort(), ids.sort());
    await until(async () => printedBy([...shop.serving.values()]).includes("orders waiting"));
  } catch (error) {
    throw new Error(`${shop.printed.replace(/^.* LOG.*\n/gm, "")}\n${(error as Error).stack}`);
  }
}
