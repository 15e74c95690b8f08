import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { writeTraceEvents } from "../../../src/sim/trace-events.ts";
import { RUN_STYLES } from "./nodes/plan.ts";
import { ownShare, resultsOfProcesses, type SeedResult, tellResult } from "./processes.ts";
import { findRunner, runnerNames } from "./runners.ts";
import type { SeedReport, SeedRunner } from "./seed-run.ts";

/** The options of the command line. */
interface Wanted {
  readonly base: number;
  readonly count: number;
  readonly minutes: number;
  readonly story: string | undefined;
  readonly trace: string | undefined;
  readonly traceEvents: string | undefined;
  readonly isJson: boolean;
  readonly isHelp: boolean;
}

class UsageError extends Error {}

const USAGE = `npm run sim -- [--seed BASE=1] [--seeds COUNT=1] [--minutes N] [--story NAME] [--mutation NAME | --mutations] [--trace FILE] [--trace-events FILE] [--json] [--help]

Each seed is run five times: bare Raft members, and bare gossip, whose messages are lost, doubled and reordered, then whole nodes on byte
streams under all other faults, then their collections, and then restores and recoveries. Every fifth seed also runs job queues,
every twentieth lets all jobs fail for an hour, every third scales a service up and down, and every odd one runs a bank in a database.
--story runs one of test/sim/stories instead, or only a part: core, gossip, nodes, collections, histories, sqlite, jobs, outage or scaling;
mixed, collections and jobs next to members of the latest release, which needs the git history, or sqlite-mixed, the same for a database;
erasure, which searches the disks for removed values after compact(); timers, which come due during crashes and pauses;
bursts, which writes megabytes on a fast network while long tasks block the members;
streams, which no seed has otherwise, or hostile, the same with hostile peers;
fleet, with scale-ups next to silent members, lost zones, bad disks, added groups and returns from zero, or fleet-mixed, the same with that release;
gateway, with remote clients whose requests are lost, delayed, resent and duplicated by a proxy;
services, with calls between nodes; access, with tickets and secrets that change; or node runs of one style: ${RUN_STYLES.join(", ")}.
--trace-events writes a timeline for Perfetto or Chrome: that of the first run that failed, or else of the last seed.
--minutes stops at the first seed that ends after that time. Without --seeds, it is the only limit.
--mutations puts known bugs back, one at a time, and fails unless the test that each names catches it.
With --seed, --seeds or --minutes, random runs search for each bug that names a story instead, by default in a fixed number of seeds.`;

/** Returns the exit code: 0 if all runs succeeded, 1 if a run failed, 2 for wrong usage, 3 if the harness itself failed. */
async function main(): Promise<0 | 1 | 2 | 3> {
  try {
    return await run(parse(process.argv.slice(2)));
  } catch (error) {
    const isUsage = error instanceof UsageError;
    process.stderr.write(
      isUsage ? `${error.message}\n\n${USAGE}\n` : `${error instanceof Error ? error.stack : error}\n`,
    );
    return isUsage ? 2 : 3;
  }
}

function parse(args: string[]): Wanted {
  try {
    const { values } = parseArgs({
      args,
      options: {
        seed: { type: "string", default: "1" },
        seeds: { type: "string" },
        minutes: { type: "string" },
        story: { type: "string" },
        trace: { type: "string" },
        "trace-events": { type: "string" },
        json: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    });
    const { seed, seeds, story, trace, json, help } = values;
    const minutes = Number(values.minutes ?? Number.POSITIVE_INFINITY);
    if (!(minutes > 0)) throw new UsageError("--minutes must be a number above 0");
    const defaultCount = values.minutes === undefined ? 1 : Number.POSITIVE_INFINITY;
    const count = seeds === undefined ? defaultCount : wholeNumber("--seeds", seeds);
    const traceEvents = values["trace-events"];
    if (traceEvents === "") throw new UsageError("--trace-events needs the path of a file");
    if (count < 1) throw new UsageError("--seeds must be at least 1");
    return { base: wholeNumber("--seed", seed), count, minutes, story, trace, traceEvents, isJson: json, isHelp: help };
  } catch (error) {
    throw error instanceof UsageError ? error : new UsageError(error instanceof Error ? error.message : String(error));
  }
}

function wholeNumber(name: string, text: string): number {
  const value = Number(text);
  if (!/^-?\d+$/.test(text) || !Number.isSafeInteger(value)) throw new UsageError(`${name} must be a whole number`);
  return value;
}

async function run(wanted: Wanted): Promise<0 | 1> {
  if (wanted.isHelp) {
    process.stdout.write(`${USAGE}\n\n${storyNames()}\n`);
    return 0;
  }
  const startMs = performance.now();
  const runner = findRunner(wanted.story);
  if (runner === undefined) throw new UsageError(`there is no story "${wanted.story}". ${storyNames()}`);
  const share = ownShare();
  if (share !== undefined) {
    for await (const result of resultsOf(runner, wanted, share.number, share.of)) tellResult(result);
    return 0;
  }
  const traces: string[] = [];
  let failed = 0;
  let timeline: SeedReport["timeline"];
  let seed = wanted.base;
  for await (const { report, wallMs } of wanted.count > 1
    ? resultsOfProcesses(wanted.base, wanted.count)
    : resultsOf(runner, wanted)) {
    if (failed === 0) timeline = report.timeline;
    if (report.verdict !== "ok") failed++;
    for (const line of report.trace) traces.push(line);
    tell(wanted, seed++, report, wallMs);
    if (performance.now() - startMs >= wanted.minutes * 60_000) break;
  }
  const runs = seed - wanted.base;
  if (wanted.trace !== undefined) writeFileSync(wanted.trace, traces.join(""));
  if (wanted.traceEvents !== undefined) writeTraceEvents(wanted.traceEvents, timeline ?? []);
  const wallMs = Math.round(performance.now() - startMs);
  if (wanted.isJson) print({ type: "summary", runs, failed, wallMs });
  else process.stdout.write(`${runs} seeds, ${failed} failed, ${(wallMs / 1000).toFixed(1)} s\n`);
  return failed === 0 ? 0 : 1;
}

/** Runs each `step`th seed in this process, from the one at `first` on. */
async function* resultsOf(runner: SeedRunner, wanted: Wanted, first = 0, step = 1): AsyncGenerator<SeedResult> {
  for (let number = first; number < wanted.count; number += step) {
    const beforeMs = performance.now();
    const kept = await runner(wanted.base + number, (wanted.trace ?? wanted.traceEvents) !== undefined);
    const report = wanted.trace === undefined ? { ...kept, trace: [] } : kept;
    yield { report, wallMs: Math.round(performance.now() - beforeMs) };
  }
}

function storyNames(): string {
  return `Stories:\n${runnerNames()
    .map((one) => `  ${one}`)
    .join("\n")}`;
}

function tell(wanted: Wanted, seed: number, report: SeedReport, wallMs: number): void {
  const story = wanted.story === undefined ? "" : ` --story ${JSON.stringify(wanted.story)}`;
  const replay = `npm run sim -- --seed ${seed}${story}`;
  const { verdict, invariant, reason, traceHash, events, virtualMs, faults, operations, core, values, hostile } =
    report;
  if (wanted.isJson) {
    print({
      type: "run",
      seed,
      story: wanted.story ?? null,
      verdict,
      invariant: invariant ?? null,
      traceHash,
      events,
      virtualMs,
      wallMs,
      faults,
      operations,
      replay,
      ...(core === undefined ? {} : { core }),
      ...(values === undefined ? {} : { values }),
      ...(hostile === undefined ? {} : { hostile }),
      ...(report.calls === undefined ? {} : { calls: report.calls }),
      ...(reason === undefined ? {} : { reason }),
    });
    return;
  }
  const stats = `${(virtualMs / 1000).toFixed(1)} s, ${events} events, ${operations.ok} operations, ${traceHash.slice(0, 12)}`;
  process.stdout.write(`seed ${seed}: ${verdict}${invariant === undefined ? "" : ` of ${invariant}`} (${stats})\n`);
  if (verdict !== "ok") process.stdout.write(`${reason}\nreplay: ${replay}\n\n`);
}

function print(line: object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

void main().then((code) => {
  process.exitCode = code;
});
