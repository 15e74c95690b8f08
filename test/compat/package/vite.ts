// The Vite recipe of docs/guides/frameworks.md, with the pack and the newest Vite.
import { recipeOf } from "../../lint/docs/recipes.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { writeRecipe } from "./recipe-processes.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

export const VITE: Trial = {
  name: "frameworks: newest Vite",
  async run({ folder, pack }) {
    const project = await copyProject("vite", folder);
    await installWithNpm(project, pack);
    writeRecipe(project, recipeOf("Vite"));
    await run(project, process.execPath, ["saving.test.js"]);
  },
};
