// node scripts/upgrade.mjs VERSION|FOLDER [--seconds N] [--only disk|memory|access]: see test/upgrade/main.ts
import { runTypeScript } from "./run.mjs";

runTypeScript("test/upgrade/main.ts", process.argv.slice(2));
