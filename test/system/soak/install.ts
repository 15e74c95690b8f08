import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { pack } from "../../compat/package/pack.ts";
import { installWithNpm } from "../../compat/package/project.ts";
import { ROOT } from "../../support/root.ts";

/**
 * Installs the pack in a project, and compiles `programs/` into it, so that no TypeScript loader is measured.
 *
 * @returns the project, which is a subfolder
 */
export async function install(folder: string): Promise<string> {
  const project = join(folder, "project");
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), '{ "type": "module" }');
  await installWithNpm(project, (await pack(folder)).path);
  // Fastify and Drizzle come from the checkout.
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  for (const name of ["index.html", "drizzle"])
    cpSync(join(ROOT, "examples/stock", name), join(project, name), { recursive: true });
  await build({
    entryPoints: [join(ROOT, "test/system/soak/programs/*.ts")],
    outdir: project,
    bundle: true,
    splitting: true,
    packages: "external",
    // The checkout's tsconfig.json would resolve `mosaik` to the source.
    tsconfigRaw: {},
    format: "esm",
    platform: "node",
    target: "node20",
    logLevel: "error",
  });
  return project;
}
