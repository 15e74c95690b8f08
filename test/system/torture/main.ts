/**
 * Five real members under real faults: see README.md in this folder.
 *
 *   npm run torture -- --minutes N [--seed S] [--history FILE] [--threads] [--json]
 *   npm run torture -- --jobs COUNT [--seed S] [--json]
 *
 * Exit codes: 0 all well; 1 the product is wrong; 2 wrong usage; 3 the harness failed, or the run shows too little.
 */
import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { tortureJobs } from "./jobs/run.ts";
import { torture } from "./torture.ts";

const USAGE = `usage: npm run torture -- --minutes N [--seed S] [--history FILE] [--threads] [--json]
       npm run torture -- --jobs COUNT [--seed S] [--json]`;
const MINUTES_MAX = 24 * 60;
/** The record of each finished job must fit into the group. */
const JOBS_MAX = 200_000;

interface Wanted {
  readonly size: { readonly minutes: number } | { readonly jobs: number };
  readonly seed: number;
  readonly history: string | undefined;
  readonly isThreaded: boolean;
  readonly isJson: boolean;
}

function options(): Wanted {
  const { values } = parseArgs({
    options: {
      minutes: { type: "string" },
      jobs: { type: "string" },
      seed: { type: "string" },
      history: { type: "string" },
      threads: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
    },
  });
  const seed = values.seed === undefined ? randomInt(2 ** 32) : Number(values.seed);
  if (!Number.isSafeInteger(seed)) throw new TypeError("--seed is a whole number");
  const common = { seed, history: values.history, isThreaded: values.threads, isJson: values.json };
  if (values.jobs === undefined) {
    const minutes = Number(values.minutes ?? Number.NaN);
    if (!(minutes > 0 && minutes <= MINUTES_MAX))
      throw new TypeError(`--minutes is more than 0, at most ${MINUTES_MAX}`);
    return { ...common, size: { minutes } };
  }
  const jobs = Number(values.jobs);
  if (!(Number.isInteger(jobs) && jobs > 0 && jobs <= JOBS_MAX))
    throw new TypeError(`--jobs must be an integer from 1 to ${JOBS_MAX}, got ${values.jobs}`);
  if (values.minutes !== undefined || values.history !== undefined || values.threads)
    throw new TypeError("--jobs cannot be combined with --minutes, --history or --threads");
  return { ...common, size: { jobs } };
}

async function run(): Promise<number> {
  let wanted: Wanted;
  try {
    wanted = options();
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`);
    return 2;
  }
  const { size, seed, history, isThreaded, isJson } = wanted;
  const tell = (news: { readonly type: string }): void => console.log(isJson ? JSON.stringify(news) : textOf(news));
  const begin = { type: "begin", ...size, seed, clockMs: Number(process.hrtime.bigint() / 1_000_000n) };
  tell(begin);
  try {
    const { summary, problems, exitCode } =
      "jobs" in size
        ? await tortureJobs({ count: size.jobs, seed, tell })
        : await torture({ ...size, seed, historyPath: history, isThreaded, tell });
    for (const problem of problems) console.error(problem);
    tell(summary);
    return exitCode;
  } catch (error) {
    console.error(error);
    return 3;
  }
}

function textOf({ type, ...fields }: { readonly type: string }): string {
  const parts = Object.entries(fields).map(([name, value]) => `${name} ${JSON.stringify(value)}`);
  return `${type}: ${parts.join(", ")}`;
}

process.exit(await run());
