// npm run bench -- NAME [--json] [--quick]: see bench/main.ts
//
// Measures the built package, because TypeScript compiled on the fly performs differently. Builds dist/ first if it is missing or older than src/.
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { ensureDependencies, ROOT } from "./ensure-dependencies.mjs";
import { buildPackage, runTypeScript } from "./run.mjs";

const args = process.argv.slice(2);
const isElsewhere = args.some((argument) => argument === "--dist" || argument.startsWith("--dist="));

ensureDependencies();
if (!isElsewhere && !isBuilt()) buildPackage();
await compileInternals();
runTypeScript("bench/main.ts", args);

function isBuilt() {
  const built = join(ROOT, "dist", "index.js");
  if (!existsSync(built)) return false;
  const builtMs = statSync(built).mtimeMs;
  return readdirSync(join(ROOT, "src"), { recursive: true, withFileTypes: true }).every(
    (entry) => statSync(join(entry.parentPath, entry.name)).mtimeMs <= builtMs,
  );
}

async function compileInternals() {
  // Imported only here, since a fresh checkout did not have it before.
  const { build: bundle } = await import("esbuild");
  await bundle({
    absWorkingDir: ROOT,
    entryPoints: ["bench/nodes/internals.ts"],
    outfile: "node_modules/.cache/mosaik-bench/internals.mjs",
    bundle: true,
    packages: "external",
    format: "esm",
    platform: "node",
    target: "node20",
    logLevel: "error",
  });
}
