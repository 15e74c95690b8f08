import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { stepsOf } from "../../lint/docs/programs.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

/** The first program that the README has its reader save and run. `test/lint/docs/` runs all of them, from the sources. */
export const README: Trial = {
  name: "README",
  async run({ folder, pack }) {
    const [saved, typed] = stepsOf("README.md");
    if (saved === undefined || !("file" in saved) || typed === undefined || !("command" in typed))
      throw new Error("the README begins with no program");
    const project = await copyProject("node", folder);
    await installWithNpm(project, pack);
    writeFileSync(join(project, saved.file), saved.program);
    const { stdout } = await run(project, "bash", ["-c", typed.command]);
    const expected = `${typed.printed.join("\n")}\n`;
    if (stdout !== expected) throw new Error(`${typed.command} printed ${JSON.stringify(stdout)}`);
  },
};
