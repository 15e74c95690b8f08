/**
 * npm run soak -- --service --minutes N [--steady] [--samples FILE] [--json]
 * npm run soak -- --service --check FILE [--json]
 *
 * Runs a whole service from the pack, under load and with constant live data, and exits with 1 if a process grows beyond the bounds of `verdict.ts`,
 * if a graceful restart loses a request, if a timer or a job's outcome is lost, or if a member reports a problem of `NEVER_WHEN_HEALTHY`
 * or `SYMPTOMS`.
 *
 * `member-0`, the client and the backup command run throughout, while the other two members restart, and observers come and go.
 *
 * By default, the load is as high as the host allows, and quiet groups would take days to fill their logs. With `--steady`, customers pause between
 * requests, and the members write to the quiet groups at fixed rates. Each log is then compacted at least twice in two hours, so memory must level off.
 *
 * Each sample is written to FILE as it is taken, and `--check` computes the verdict of such a file, even during the run. SIGUSR2 makes a process write
 * a heap snapshot, which raises its RSS. Snapshots and logs are in the run's folder, which is deleted only if the run passes.
 */
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { formatSample, formatVerdict } from "./format.ts";
import type { Sample } from "./sample.ts";
import { ServiceFailure } from "./service.ts";
import { soak } from "./soak.ts";
import { verdictOf } from "./verdict.ts";

const USAGE = "usage: npm run soak -- --service (--minutes N [--steady] [--samples FILE] | --check FILE) [--json]";

function parseOptions() {
  const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
  try {
    const { values } = parseArgs({
      options: { service: flag, minutes: text, steady: flag, samples: text, check: text, json: flag },
    });
    const minutes = Number(values.minutes);
    if (values.check === undefined && !(Number.isFinite(minutes) && minutes >= 1))
      throw new TypeError(`--minutes must be a number of at least 1, got ${values.minutes ?? "nothing"}`);
    return { ...values, minutes };
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`);
    process.exit(2);
  }
}

const options = parseOptions();

function check(file: string): boolean {
  const lines = readFileSync(file, "utf8").split("\n").filter(Boolean);
  const verdict = verdictOf(lines.map((line): Sample => JSON.parse(line)));
  console.log(options.json ? JSON.stringify({ type: "summary", ...verdict }) : formatVerdict(verdict));
  return verdict.problems.length === 0;
}

async function run(): Promise<boolean> {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-soak-"));
  const file = options.samples ?? join(folder, "samples.jsonl");
  writeFileSync(file, "");
  console.error(`logs and heap snapshots: ${folder}\nsamples: ${file}`);
  const plan = { durationMs: options.minutes * 60_000, isSteady: options.steady === true };
  await soak(folder, plan, (sample) => {
    const line = JSON.stringify({ type: "sample", ...sample });
    appendFileSync(file, `${line}\n`);
    console.log(options.json ? line : formatSample(sample));
  });
  const hasPassed = check(file);
  if (hasPassed) rmSync(folder, { recursive: true });
  return hasPassed;
}

try {
  process.exitCode = (options.check === undefined ? await run() : check(options.check)) ? 0 : 1;
} catch (error) {
  console.error(error instanceof ServiceFailure ? error.message : error);
  process.exit(error instanceof ServiceFailure ? 1 : 3);
}
