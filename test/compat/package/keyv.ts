import { join } from "node:path";
import { nodeOf } from "./nodes.ts";
import { copyProject, installWithNpm } from "./project.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

/** Keyv 5 with its own test suite, and Keyv 6, which needs Node 22 and has no published suite, with ours. */
export const KEYV: Trial = {
  name: "Keyv 5 and 6",
  async run({ folder, pack }) {
    const project = await copyProject("keyv", folder);
    await installWithNpm(project, pack);
    const vitest = join("node_modules", "vitest", "vitest.mjs");
    await run(project, nodeOf("22.24.0"), [vitest, "run", "--testTimeout=60000"]);
  },
};
