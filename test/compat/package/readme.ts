import { pathToFileURL } from "node:url";
import { Reader, stepsOf } from "../../lint/docs/programs.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

/** Saves and runs the README's programs in a project that has installed the pack and tsx. */
export const README: Trial = {
  name: "README",
  async run({ folder, pack }) {
    const project = await copyProject("readme", folder);
    await installWithNpm(project, pack);
    await followReadme(project);
  },
};

/** The same with a git URL, for which `prepare` has to build the package. */
export const COUNTER_FROM_GIT: Trial = {
  name: "counter, git URL",
  async run({ folder, repository }) {
    const project = await copyProject("readme", folder);
    await run(project, "npm", ["install", "--no-audit", "--no-fund", `git+${pathToFileURL(repository)}`]);
    await followReadme(project);
  },
};

async function followReadme(project: string): Promise<void> {
  await using reader = await Reader.open(project);
  await reader.follow(stepsOf("README.md"));
}
