import { join } from "node:path";
import { npmPackage } from "../../../bench/installed.ts";
import { ROOT } from "../../support/root.ts";
import { copyProject, installWithNpm, runPrograms } from "./project.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

/** The oldest Node that the package supports, and the newest release of each later line. */
const VERSIONS = ["20.19.0", "22.24.0", "24.24.0", "26.15.1"];

const majorOf = (version: string): string | undefined => version.split(".")[0];

/** Installs a version of Node, and returns the path of its executable. */
export function nodeOf(version: string): string {
  const name = `node-${process.platform === "win32" ? "win" : process.platform}-${process.arch}`;
  return join(npmPackage(name, version), "node_modules", name, "bin", "node");
}

/** The programs of the package, and the tests beside the sources. `npm test` runs these on the Node that runs this. */
export const NODES: readonly Trial[] = VERSIONS.map((version) => ({
  name: `Node ${version}`,
  async run({ folder, pack }) {
    const node = nodeOf(version);
    const project = await copyProject("node", folder);
    await installWithNpm(project, pack);
    await runPrograms(project, node);
    if (majorOf(version) === majorOf(process.versions.node)) return;
    // Another trial runs at the same time.
    await run(ROOT, node, [join("scripts", "test.mjs"), "--test-concurrency=1", "src"]);
  },
}));
