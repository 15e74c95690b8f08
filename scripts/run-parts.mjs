// npm run test:full    [-- [--only NAME]... [--shard I/N] [--seed N] [--list [--json]]]
// npm run test:release [-- the same]
//
// Runs the parts of test-parts.mjs that belong to the command, or those that `--only` names. A failed part does not stop the others.
// `--seed` repeats the seeds of an earlier day. `--list --json` prints one line for each job of the scheduled workflow.
// Exit codes: 0 all parts passed; 1 a part failed; 2 wrong usage, or a program that a part needs is not available; 3 a part could not run.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ROOT } from "./ensure-dependencies.mjs";
import { buildPackage, exitOnSignals } from "./run.mjs";
import { allParts, limitMinutesOf, seedOfDay, selectParts } from "./test-parts.mjs";

const [tier, ...given] = process.argv.slice(2);
const { parts, seed, isListing, isJson } = parse();
if (isListing) {
  for (const part of parts) {
    const { name, minutes } = part;
    if (!isJson) console.log(`${name.padEnd(18)} ${String(minutes).padStart(3)} min  ${describeCommand(part)}`);
    // The workflow runs no guests.
    else if (part.script !== "test:guests")
      console.log(JSON.stringify({ name, seed, limitMinutes: limitMinutesOf(part) }));
  }
} else {
  exitOnSignals();
  const seeds = `fresh seeds start at ${seed}; to repeat them: npm run test:${tier} -- --seed ${seed}`;
  console.log(seeds);
  if (process.env.MOSAIK_BUILT === undefined && parts.some(({ script }) => script !== "sim")) {
    // The parts use this build instead of making their own.
    buildPackage("--no-check");
    process.env.MOSAIK_BUILT = join(ROOT, "dist");
  }
  const results = [];
  for (const part of parts) results.push(await runPart(part));
  console.log(`\n${seeds}`);
  for (const { name, code, seconds } of results)
    console.log(`${name}: ${code === 0 ? "passed" : `FAILED with ${code}`} in ${seconds} s`);
  const failed = results.filter(({ code }) => code !== 0);
  console.log(`${results.length - failed.length} passed, ${failed.length} failed`);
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
        json: { type: "boolean" },
      },
    });
    const seed = Number(values.seed ?? seedOfDay(new Date()));
    if (!Number.isSafeInteger(seed) || seed < 1)
      throw new Error(`--seed must be a whole number above 0, got "${values.seed}"`);
    if (values.json && !values.list) throw new Error("--json needs --list");
    const parts = selectParts(allParts(seed), { ...values, tier });
    return { parts, seed, isListing: values.list, isJson: values.json };
  } catch (error) {
    console.error(
      `${error.message}\nusage: npm run test:${tier} -- [--only NAME]... [--shard I/N] [--seed N] [--list [--json]]`,
    );
    process.exit(2);
  }
}

function describeCommand({ script, args }) {
  const files = args.filter((one) => one.endsWith(".ts"));
  return files.length > 3 ? `${script} (${files.length} files)` : [script, ...args].join(" ");
}

async function runPart(part) {
  const { name, script, args, env } = part;
  const startMs = Date.now();
  console.log(`test:${tier}: ${name}: ${describeCommand(part)}`);
  const command = { test: ["scripts/test.mjs"], docs: ["site/main.mjs"] }[script] ?? ["scripts/launch.mjs", script];
  const child = spawn(process.execPath, [...command, ...args], {
    cwd: ROOT,
    stdio: "inherit",
    env: { ...process.env, ...env },
    timeout: limitMinutesOf(part) * 60_000,
  });
  const stop = () => child.kill();
  process.on("exit", stop);
  const [code] = await once(child, "exit");
  process.off("exit", stop);
  return { name, code: code ?? 3, seconds: Math.round((Date.now() - startMs) / 1000) };
}
