// npm run test:namespaces [-- NAME...]: see test/namespaces/main.ts
import { runCompiled } from "./run.mjs";

await runCompiled("test/namespaces/main.ts", process.argv.slice(2));
