// npm run test:tools: tests that need programs other than Node and npm.
import { runTypeScript } from "./run.mjs";

runTypeScript("test/tools/main.ts", process.argv.slice(2));
