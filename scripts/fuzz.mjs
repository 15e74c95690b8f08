// npm run fuzz -- [--inputs COUNT=1000000] [--seed SEED=1] [--decoder NAME [--input HEX]] [--json]
import { runCompiled } from "./run.mjs";

await runCompiled("test/fuzz/main.ts", process.argv.slice(2));
