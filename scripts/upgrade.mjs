// node scripts/upgrade.mjs FOLDER [--seconds N] [--only disk|memory|access]: see test/upgrade/main.ts
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { ensureDependencies, ROOT } from "./ensure-dependencies.mjs";
import { runTypeScript } from "./run.mjs";

ensureDependencies();
const { status } = spawnSync(process.execPath, [join(ROOT, "scripts", "build.mjs")], { stdio: ["ignore", 2, 2] });
if (status === 0) runTypeScript("test/upgrade/main.ts", process.argv.slice(2));
else process.exitCode = 3;
