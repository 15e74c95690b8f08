import { Reader, stepsOf } from "../../lint/docs/programs.ts";
import { copyProject, installWithNpm } from "./project.ts";
import type { Trial } from "./trial.ts";

/** Saves and runs the README's programs in a project that has installed the pack and tsx. */
export const README: Trial = {
  name: "README",
  async run({ folder, pack }) {
    const project = await copyProject("readme", folder);
    await installWithNpm(project, pack);
    await using reader = await Reader.open(project);
    await reader.follow(stepsOf("README.md"));
  },
};
