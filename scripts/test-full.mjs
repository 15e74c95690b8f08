// npm run test:full [-- [--only NAME]... [--shard I/N] [--list]]
//
// Runs what `.ci/run` leaves out: more seeds, more versions, exhaustive searches and all mutations. A failed part does not stop the others.
// Exit codes: 0 all parts passed; 1 a part failed; 2 wrong usage, or a program that a part needs is not available; 3 a part could not run.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { parseArgs } from "node:util";
import { ROOT } from "./ensure-dependencies.mjs";
import { exitOnSignals } from "./run.mjs";
import { PARTS, selectParts } from "./test-parts.mjs";

/** Twice what a part may take, so only a part that hangs is stopped. */
const PART_MS_MAX = 40 * 60_000;

const { parts, isListing } = parse();
if (isListing) {
  for (const { name, minutes, script, args } of parts)
    console.log(`${name.padEnd(18)} ${String(minutes).padStart(2)} min  ${[script, ...args].join(" ")}`);
} else {
  exitOnSignals();
  const results = [];
  const leftOut = parts.filter(({ needs }) => needs !== undefined && !process.env[needs]);
  for (const part of parts) if (!leftOut.includes(part)) results.push(await runPart(part));
  console.log();
  for (const { name, needs } of leftOut) console.log(`${name}: left out, because ${needs} is not set`);
  for (const { name, code, seconds } of results)
    console.log(`${name}: ${code === 0 ? "passed" : `FAILED with ${code}`} in ${seconds} s`);
  const failed = results.filter(({ code }) => code !== 0);
  console.log(
    `${results.length - failed.length} passed, ${failed.length} failed${leftOut.length > 0 ? `, ${leftOut.length} left out` : ""}`,
  );
  process.exitCode = failed.length === 0 ? 0 : Math.min(...failed.map(({ code }) => code));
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

async function runPart({ name, script, args, env }) {
  console.log(`test:full: ${name}`);
  const startMs = Date.now();
  const command = script === "test" ? ["scripts/test.mjs"] : ["scripts/launch.mjs", script];
  const child = spawn(process.execPath, [...command, ...args], {
    cwd: ROOT,
    stdio: "inherit",
    env: { ...process.env, ...env },
    timeout: PART_MS_MAX,
  });
  const stop = () => child.kill();
  process.on("exit", stop);
  const [code] = await once(child, "exit");
  process.off("exit", stop);
  return { name, code: code ?? 3, seconds: Math.round((Date.now() - startMs) / 1000) };
}
