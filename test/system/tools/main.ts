// npm run test:tools [-- [--strict] [FILE]...]
//
// Runs the tests whose tools are available, and names the missing tools. With --strict, a missing tool fails the run before any test starts.
// Exit codes: 0 all tests passed; 1 a test failed; 2 wrong usage, or a tool is missing with --strict; 3 the tests could not run.
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { MissingPeer } from "../../../bench/harness.ts";
import { TOOLS } from "./programs.ts";

const ROOT = join(import.meta.dirname, "..", "..", "..");

const args = process.argv.slice(2);
const named = args.filter((one) => one !== "--strict");
if (!named.every((file) => TOOLS.some(({ tests }) => tests === file))) {
  console.error(
    "usage: npm run test:tools -- [--strict] [FILE]..., with files that test/system/tools/programs.ts lists",
  );
  process.exit(2);
}

const files: string[] = [];
const leftOut = new Set<string>();
for (const { name, tests, find } of TOOLS) {
  if (named.length > 0 && !named.includes(tests)) continue;
  try {
    console.log(`${name} ${find().version}`);
    files.push(join(ROOT, tests));
  } catch (error) {
    if (!(error instanceof MissingPeer)) throw error;
    leftOut.add(error.message);
  }
}
if (args.includes("--strict") && leftOut.size > 0) {
  console.error(`--strict needs every tool, so install these first: ${[...leftOut].join("; ")}`);
  process.exit(2);
}
if (files.length > 0) {
  // Most of these files keep every core busy by themselves, and the leases of their servers expire in real time.
  const command = [join(ROOT, "scripts/test.mjs"), "--test-concurrency=1", ...files];
  const { status } = spawnSync(process.execPath, command, { stdio: "inherit" });
  process.exitCode = status ?? 3;
}
console.log(leftOut.size === 0 ? "left out: nothing" : `left out: ${[...leftOut].join("; ")}`);
