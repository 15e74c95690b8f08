// npm run screenshot: writes docs/dashboard.png. Needs Chromium.
import { runCompiled } from "./run.mjs";

await runCompiled("test/tools/screenshot.ts", []);
