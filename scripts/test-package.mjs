// npm run test:package [-- NAME...]: tests the package in fresh projects. See test/package/main.ts.
import { runTypeScript } from "./run.mjs";

runTypeScript("test/package/main.ts", process.argv.slice(2));
