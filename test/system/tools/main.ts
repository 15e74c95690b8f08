// npm run test:tools
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { MissingPeer } from "../../../bench/harness.ts";
import { TOOLS } from "./programs.ts";

const ROOT = join(import.meta.dirname, "..", "..", "..");

const files: string[] = [];
const leftOut: string[] = [];
for (const { name, tests, find } of TOOLS) {
  try {
    console.log(`${name} ${find().version}`);
    files.push(join(ROOT, tests));
  } catch (error) {
    if (!(error instanceof MissingPeer)) throw error;
    leftOut.push(error.message);
  }
}
if (files.length > 0) {
  const { status } = spawnSync(process.execPath, [join(ROOT, "scripts/test.mjs"), ...files], { stdio: "inherit" });
  process.exitCode = status ?? 3;
}
console.log(leftOut.length === 0 ? "left out: nothing" : `left out: ${leftOut.join("; ")}`);
