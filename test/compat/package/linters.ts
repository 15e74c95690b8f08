import { copyProject } from "./project.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

/** publint checks the manifest against the files, and attw checks the types of each entry point under each module resolution. */
export const LINTERS: Trial = {
  name: "publint and attw",
  async run({ folder, pack }) {
    const project = await copyProject("linters", folder);
    await run(project, "npx", ["--no", "--", "publint", "run", pack, "--strict"]);
    await run(project, "npx", ["--no", "--", "attw", pack]);
  },
};
