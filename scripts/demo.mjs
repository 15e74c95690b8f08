// npm run demo [-- --json]
// npm run demo -- --shop [--json]
import { runCompiled } from "./run.mjs";

const args = process.argv.slice(2);
const others = args.filter((arg) => arg !== "--shop");
await runCompiled(others.length < args.length ? "demo/shop.ts" : "demo/main.ts", others);
