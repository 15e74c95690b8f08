// npm run abuse -- [--attack TEXT] [--json]
import { runCompiled } from "./run.mjs";

await runCompiled("test/abuse/main.ts", process.argv.slice(2));
