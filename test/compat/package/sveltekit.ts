// The SvelteKit recipe of docs/guides/frameworks.md, with the pack and the newest SvelteKit.
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { recipeOf } from "../../lint/docs/recipes.ts";
import { expectEnd, openEventStream } from "./event-streams.ts";
import { nodeOf } from "./nodes.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { printedBy, type Three, terminate, until, withThree } from "./recipe-processes.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

/** SvelteKit 3 does not run on Node 20. */
const NODE = "24.24.0";

export const SVELTEKIT: Trial = {
  name: "frameworks: newest SvelteKit",
  async run({ folder, pack }) {
    const node = nodeOf(NODE);
    const project = await copyProject("sveltekit", folder);
    await installWithNpm(project, pack);
    cpSync(join(import.meta.dirname, "projects/frameworks/observe.mjs"), join(project, "observe.mjs"));
    for (const [path, code] of recipeOf("SvelteKit")) {
      mkdirSync(dirname(join(project, path)), { recursive: true });
      writeFileSync(join(project, path), code);
    }
    const vite = ["node_modules/vite/bin/vite.js", "build"];
    const { stdout } = await run(project, node, vite, { NODE_OPTIONS: "--import=./observe.mjs" });
    doesNotMatch(stdout, /network started/);
    match(readFileSync(join(project, "build/prerendered/about.html"), "utf8"), /About the shop/);
    await withThree(project, ["build"], ["build"], checkServing, node);
  },
};

async function checkServing(three: Three): Promise<void> {
  const [leaving, , staying] = three;
  const read = async (url: string) => (await fetch(url)).text();
  match(await read(`${leaving.url}/about`), /About the shop/);
  const abandoned = await fetch(`${leaving.url}/events`);
  await abandoned.body?.cancel();
  const stream = await openEventStream(`${leaving.url}/events`, "data: connected");
  for (const [at, { url }] of three.entries()) deepEqual(JSON.parse(await read(url)), { visits: at + 1 });
  await until(async () => stream.text.includes("data: 3"));

  await terminate(leaving);
  await expectEnd(stream);
  equal(leaving.child.exitCode, 0);
  match(leaving.printed, /^network closed$/m);
  deepEqual(JSON.parse(await read(staying.url)), { visits: 4 });
  equal(printedBy(three).match(/^network started$/gm)?.length, 3);
  doesNotMatch(printedBy(three), /Error/);
}
