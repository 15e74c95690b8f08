// npm run test:full [-- [--only NAME]... [--shard I/N] [--list]]
//
// Runs what `.ci/run` leaves out: more seeds, more versions, exhaustive searches and all mutations. A failed part does not stop the others.
// Exit codes: 0 all parts passed; 1 a part failed; 2 wrong usage.
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "./ensure-dependencies.mjs";
import { PARTS, selectParts } from "./test-parts.mjs";

const { parts, isListing } = parse();
if (isListing) {
  for (const { name, minutes, script, args } of parts)
    console.log(`${name.padEnd(18)} ${String(minutes).padStart(2)} min  ${[script, ...args].join(" ")}`);
} else {
  const results = parts.map(runPart);
  console.log();
  for (const { name, hasPassed, seconds } of results)
    console.log(`${name}: ${hasPassed ? "passed" : "FAILED"} in ${seconds} s`);
  const failed = results.filter(({ hasPassed }) => !hasPassed).length;
  console.log(`${results.length - failed} passed, ${failed} failed`);
  process.exitCode = failed === 0 ? 0 : 1;
}

function parse() {
  try {
    const { values } = parseArgs({
      options: { only: { type: "string", multiple: true }, shard: { type: "string" }, list: { type: "boolean" } },
    });
    return { parts: selectParts(PARTS, values), isListing: values.list };
  } catch (error) {
    console.error(`${error.message}\nusage: npm run test:full -- [--only NAME]... [--shard I/N] [--list]`);
    process.exit(2);
  }
}

function runPart({ name, script, args, env }) {
  console.log(`test:full: ${name}`);
  const startMs = Date.now();
  const { status } = spawnSync(process.execPath, [join(ROOT, "scripts", `${script}.mjs`), ...args], {
    cwd: ROOT,
    stdio: "inherit",
    env: { ...process.env, ...env },
    // Three times what a part may take, so only a part that hangs is stopped.
    timeout: 3_600_000,
  });
  return { name, hasPassed: status === 0, seconds: Math.round((Date.now() - startMs) / 1000) };
}
