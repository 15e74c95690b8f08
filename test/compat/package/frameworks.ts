// The Fastify, Hono and Next.js recipes of docs/guides/frameworks.md, as three processes with the packed library.
import { deepEqual, equal } from "node:assert/strict";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { recipeIn, recipeOf } from "../../lint/docs/recipes.ts";
import { stopUnderLoad } from "../../support/keep-alive.ts";
import { copyProject, installWithNpm } from "./project.ts";
import {
  commonVariables,
  NEXT,
  NEXT_START,
  printedBy,
  terminate,
  until,
  withThree,
  writeRecipe,
} from "./recipe-processes.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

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
  for (const heading of ["Fastify", "Hono"]) {
    writeRecipe(project, recipeOf(heading));
    await checkThree(project, ["server.js"], ["server.js"]);
  }
  writeRecipe(project, recipeIn("nextjs"));
  await run(project, process.execPath, [NEXT, "build"], commonVariables(project));
  await checkThree(project, NEXT_START, NEXT_START);
  await checkThree(project, NEXT_START, [NEXT, "dev", "--hostname", "127.0.0.1"], async (url) => {
    const route = join(project, "app/route.js");
    appendFileSync(join(project, "cluster.js"), "export const edited = true;\n");
    writeFileSync(route, readFileSync(route, "utf8").replace("{ visits: ", "{ edited: true, visits: "));
    await until(async () => (await (await fetch(url)).text()).includes("edited"));
  });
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
    await stopUnderLoad(leaving.url, () => terminate(leaving));
    const before = await visit(third.url);
    equal(printedBy(three).match(/^network closed$/gm)?.length, 1);
    equal(await visit(third.url), before + 1);
    equal(printedBy(three).match(/^network started$/gm)?.length, 3);
  });
}
