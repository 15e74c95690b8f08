// npm run test:full    [-- [--only NAME]... [--shard I/N] [--seed N] [--list]]
// npm run test:release [-- the same]
//
// Runs the parts of a tier of test-parts.mjs. A failed part does not stop the others. `--seed` repeats the seeds of an earlier day.
// Exit codes: 0 all parts passed; 1 a part failed; 2 wrong usage, or a program that a part needs is not available; 3 a part could not run.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { parseArgs } from "node:util";
import { ROOT } from "./ensure-dependencies.mjs";
import { exitOnSignals } from "./run.mjs";
import { partsOf, searchMinutes, seedOfDay, selectParts } from "./test-parts.mjs";

/** Only a part that hangs is stopped. */
const limitMsOf = ({ minutes }) => Math.max(40, 3 * minutes) * 60_000;

const [tier, ...given] = process.argv.slice(2);
const startMs = Date.now();
const { parts, seed, isListing } = parse();
if (isListing) {
  for (const { name, minutes, script, args } of parts)
    console.log(`${name.padEnd(18)} ${String(minutes).padStart(3)} min  ${[script, ...args].join(" ")}`);
} else {
  exitOnSignals();
  const seeds = `fresh seeds start at ${seed}; to repeat them: npm run test:${tier} -- --seed ${seed}`;
  console.log(seeds);
  const results = [];
  const leftOut = parts.filter(({ needs }) => needs !== undefined && !process.env[needs]);
  const waiting = parts.filter((part) => !leftOut.includes(part));
  for (; waiting.length > 0; waiting.shift()) results.push(await runPart(waiting));
  console.log(`\n${seeds}`);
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
      args: given,
      options: {
        only: { type: "string", multiple: true },
        shard: { type: "string" },
        seed: { type: "string" },
        list: { type: "boolean" },
      },
    });
    const seed = Number(values.seed ?? seedOfDay(new Date()));
    if (!Number.isSafeInteger(seed) || seed < 1)
      throw new Error(`--seed must be a whole number above 0, got "${values.seed}"`);
    return { parts: selectParts(partsOf(tier, seed), values), seed, isListing: values.list };
  } catch (error) {
    console.error(
      `${error.message}\nusage: npm run test:${tier} -- [--only NAME]... [--shard I/N] [--seed N] [--list]`,
    );
    process.exit(2);
  }
}

/** Runs the first of the parts that remain. */
async function runPart(waiting) {
  const [part] = waiting;
  const { name, script, env, isSearch } = part;
  const partStartMs = Date.now();
  const budget = isSearch ? [`--minutes=${searchMinutes(waiting, (partStartMs - startMs) / 60_000)}`] : [];
  const args = [...part.args, ...budget];
  console.log(`test:${tier}: ${name}: ${[script, ...args].join(" ")}`);
  const command = script === "test" ? ["scripts/test.mjs"] : ["scripts/launch.mjs", script];
  const child = spawn(process.execPath, [...command, ...args], {
    cwd: ROOT,
    stdio: "inherit",
    env: { ...process.env, ...env },
    timeout: limitMsOf(part),
  });
  const stop = () => child.kill();
  process.on("exit", stop);
  const [code] = await once(child, "exit");
  process.off("exit", stop);
  return { name, code: code ?? 3, seconds: Math.round((Date.now() - partStartMs) / 1000) };
}
