// npm run sim -- [--seed BASE] [--seeds COUNT] [--story NAME] [--mutation NAME | --mutations] [--pin] [--trace FILE] [--json] [--help]
import "./broken-pipe.mjs";
import { ensureDependencies } from "./ensure-dependencies.mjs";
import { runMutations } from "./mutations.mjs";
import { exitOnSignals, runCompiled } from "./run.mjs";

const args = process.argv.slice(2);

if (args.some((argument) => /^--mutations?(=|$)/.test(argument))) {
  ensureDependencies();
  exitOnSignals();
  process.exit(await runMutations(args));
} else await runCompiled("test/random/main.ts", args);
