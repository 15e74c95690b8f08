import { cpSync } from "node:fs";
import { join } from "node:path";
import { copyProject, installWithNpm } from "./project.ts";
import { run } from "./run.ts";
import type { Trial } from "./trial.ts";

/** The settings of a TypeScript project, and its programs: `.ts` is CommonJS where there is a choice, `.mts` an ES module. */
const SETTINGS = [
  { module: "node16", files: ["visits.ts", "visits.mts"] },
  { module: "nodenext", files: ["visits.ts", "visits.mts"] },
  { module: "esnext", moduleResolution: "bundler", files: ["visits.mts"] },
  // What a project gets that names no `moduleResolution`.
  { module: "commonjs", files: ["visits.ts"] },
];
const PRINTED = "3 closed 2\n";

/** Projects whose `npm test` must pass. */
function tested(name: string, folder: string): Trial {
  return {
    name,
    async run(given) {
      const project = await copyProject(folder, given.folder);
      await installWithNpm(project, given.pack);
      await run(project, "npm", ["test"]);
    },
  };
}

async function prints(project: string, args: readonly string[]): Promise<void> {
  const { stdout } = await run(project, process.execPath, args);
  if (stdout !== PRINTED) throw new Error(`node ${args.join(" ")} printed ${JSON.stringify(stdout)}`);
}

async function compileAndRun(project: string, compiler: string): Promise<void> {
  for (const [at, { files, ...modules }] of SETTINGS.entries()) {
    const outDir = `${compiler}-${at}`;
    const options = { ...modules, outDir, target: "es2022", strict: true, skipLibCheck: false, types: "node" };
    const args = Object.entries(options).flatMap(([name, value]) => [`--${name}`, String(value)]);
    await run(project, process.execPath, [join("node_modules", compiler, "bin", "tsc"), ...args, ...files]);
    for (const file of files) await prints(project, [join(outDir, file.replace(/ts$/, "js"))]);
  }
}

export const PROJECTS: readonly Trial[] = [
  {
    name: "TypeScript, ts-node, tsx",
    async run({ folder, pack }) {
      const project = await copyProject("typescript", folder);
      await installWithNpm(project, pack);
      cpSync(join(project, "visits.ts"), join(project, "visits.mts"));
      await prints(project, [join("node_modules", "ts-node", "dist", "bin.js"), "visits.ts"]);
      for (const file of ["visits.ts", "visits.mts"])
        await prints(project, [join("node_modules", "tsx", "dist", "cli.mjs"), file]);
      for (const compiler of ["typescript", "typescript-newest"]) await compileAndRun(project, compiler);
    },
  },
  tested("Jest", "jest"),
  tested("Jest with TypeScript", "ts-jest"),
  tested("Vitest", "vitest"),
];
