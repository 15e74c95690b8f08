// The SvelteKit recipe of examples/recipes, with the pack and the newest SvelteKit.
import { doesNotMatch, match } from "node:assert/strict";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { recipeIn } from "../../lint/docs/recipes.ts";
import { nodeOf } from "./nodes.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { withThree, writeFiles } from "./recipe-processes.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";
import { checkVisits } from "./visits.ts";

/** SvelteKit 3 does not run on Node 20. */
const NODE = "24.24.0";

export const SVELTEKIT: Trial = {
  name: "frameworks: newest SvelteKit",
  async run({ folder, pack }) {
    const node = nodeOf(NODE);
    const project = await copyProject("sveltekit", folder);
    await installWithNpm(project, pack);
    cpSync(join(import.meta.dirname, "projects/frameworks/observe.mjs"), join(project, "observe.mjs"));
    writeFiles(project, recipeIn("sveltekit"));
    const vite = ["node_modules/vite/bin/vite.js", "build"];
    const { stdout } = await run(project, node, vite, { NODE_OPTIONS: "--import=./observe.mjs" });
    doesNotMatch(stdout, /network started/);
    match(readFileSync(join(project, "build/prerendered/about.html"), "utf8"), /About the shop/);
    const paths = { visits: "/", events: "/events", late: "/late" };
    await withThree(project, ["build"], ["build"], (three) => checkVisits(three, paths), node);
  },
};
