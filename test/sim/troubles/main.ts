import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { SeededRandom } from "../../../src/env/index.ts";
import { MissingRelease, ROOT } from "../../compat/builds/releases.ts";
import { type Bounds, findViolations, QUICK_CASES, QUICK_SEED, quickCells } from "./bounds.ts";
import { CHECKOUT, loadBuild } from "./builds.ts";
import { findRegressions, isHarmless } from "./compare.ts";
import { lineOfRegression, linesOfRun, nameOf, titleOf } from "./report.ts";
import { cellNamed, longCells, tableCells } from "./run/cells.ts";
import { VARIANTS } from "./run/draws.ts";
import { type Case, type Run, runCase } from "./run/run.ts";
import { isWorker, Runner, serveOrders } from "./runner.ts";
import { statusFindings } from "./status-checks.ts";

const USAGE = `npm run troubles -- [--against VERSION] [OPTION...]

Applies one trouble at a time to an application in the simulator, and shows which of its work failed or waited.

--against VERSION  Shows only what is clearly worse than on that release, and fails if anything is
--build VERSION    Runs the latest release instead of this checkout. Against itself, it gets other seeds
--quick            Runs a few cases, and fails if one exceeds its bounds
--long             Runs pairs of troubles, and troubles that last for minutes
--only PATTERN     Runs the cases that match a regular expression, or any one cell, such as five/leader.crash+import.map
--seed N           Draws other sizes, rates and lengths. Default: 1
--list             Lists the cases, and runs none
--logs             Prints the members' logs, and uses no cache
--jobs N           The number of processes. Default: one for each core
--cache FOLDER     Where results are kept. Default: node_modules/.cache/mosaik-troubles`;

/** The repeats of a build that is compared with itself start here. */
const OTHER_REPEATS = 1_000;

class UsageError extends Error {}

type Options = ReturnType<typeof parse>;

function parse(args: string[]) {
  try {
    const { values } = parseArgs({
      args,
      options: {
        against: { type: "string" },
        build: { type: "string", default: CHECKOUT },
        quick: { type: "boolean", default: false },
        long: { type: "boolean", default: false },
        only: { type: "string", default: "" },
        seed: { type: "string", default: String(QUICK_SEED) },
        list: { type: "boolean", default: false },
        logs: { type: "boolean", default: false },
        jobs: { type: "string", default: String(availableParallelism()) },
        cache: { type: "string", default: join(ROOT, "node_modules", ".cache", "mosaik-troubles") },
        help: { type: "boolean", default: false },
      },
    });
    const [seed, jobs] = [positiveInteger("--seed", values.seed), positiveInteger("--jobs", values.jobs)];
    if (values.quick && (values.long || seed !== QUICK_SEED))
      throw new Error("--quick has fixed cases, so it takes neither --long nor --seed");
    return { ...values, seed, jobs, pattern: new RegExp(values.only) };
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function positiveInteger(name: string, text: string): number {
  if (!/^[1-9]\d{0,14}$/.test(text)) throw new Error(`${name} must be a positive integer, got "${text}"`);
  return Number(text);
}

function casesOf({ quick, long, only, pattern, seed }: Options): Case[] {
  const named = only.replace(/#\d$/, "");
  const isNamed = cellNamed(named) !== undefined;
  const tier = quick ? quickCells() : long ? longCells(new SeededRandom(seed, "pairs")) : tableCells();
  const cases = (isNamed ? [named] : tier)
    .flatMap((cell) => Array.from({ length: VARIANTS }, (_, variant) => ({ cell, seed, variant })))
    .filter((one) => !quick || nameOf(one) in QUICK_CASES)
    .filter((one) => (isNamed ? [one.cell, nameOf(one)].includes(only) : pattern.test(nameOf(one))));
  if (cases.length === 0) throw new UsageError(`no case matches "${only}"; --list shows them`);
  return cases;
}

/** Runs a case, and prints its result. @returns whether it passed */
async function check(given: Case, { build, against, quick, logs }: Options, runner: Runner): Promise<boolean> {
  const findings = new Set<string>();
  const runOn = async (one: string, repeat: number): Promise<Run> => {
    const run = logs
      ? await runCase(await loadBuild(one), given, { repeat, onLog: console.log })
      : await runner.run(one, given, repeat);
    if (run.error !== undefined) findings.add(`repeat ${repeat} failed on ${one}: ${run.error}`);
    // The wrong status of a release can no longer be fixed.
    if (one === CHECKOUT) for (const finding of statusFindings(given.cell, run)) findings.add(finding);
    return run;
  };
  const first = await runOn(build, 0);
  if (quick) {
    const bounds = QUICK_CASES[nameOf(given)] as Bounds;
    for (const line of await findViolations(bounds, first, (repeat) => runOn(build, repeat))) findings.add(line);
  }
  if (against !== undefined && !isHarmless(first)) {
    const offset = against === build ? OTHER_REPEATS : 0;
    const runBoth = async (repeat: number): Promise<[Run, Run]> => [
      await runOn(against, offset + repeat),
      repeat === 0 ? first : await runOn(build, repeat),
    ];
    const regressions = await findRegressions(runBoth);
    for (const regression of regressions) findings.add(lineOfRegression(regression));
  }
  const lines = [...(against === undefined && !quick ? linesOfRun(first) : []), ...findings];
  console.log([`${findings.size === 0 ? "ok    " : "FAILED"} ${titleOf(given, first)}`, ...lines].join("\n         "));
  return findings.size === 0;
}

async function checkAll(cases: readonly Case[], options: Options): Promise<boolean> {
  const runner = new Runner(options.cache);
  const waiting = cases.values();
  const failed: string[] = [];
  const work = async (): Promise<void> => {
    for (const one of waiting) if (!(await check(one, options, runner))) failed.push(nameOf(one));
  };
  await Promise.all(Array.from({ length: options.logs ? 1 : options.jobs }, work));
  runner.close();
  const { simulated, cached, cpuMs } = runner.counts;
  console.log(
    `\n${simulated} runs took ${Math.round(cpuMs / 1_000)} s of CPU time, and ${cached} came from the cache.`,
  );
  console.log([`${failed.length} of ${cases.length} cases failed with seed ${options.seed}`, ...failed].join("\n  "));
  return failed.length === 0;
}

/** Returns the exit code: 0 if all cases passed, 1 if one failed, 2 for wrong usage, 3 if the harness itself failed. */
async function main(): Promise<0 | 1 | 2 | 3> {
  try {
    const options = parse(process.argv.slice(2));
    const cases = casesOf(options);
    if (!options.help && !options.list) return (await checkAll(cases, options)) ? 0 : 1;
    console.log(options.help ? USAGE : cases.map(nameOf).join("\n"));
    return 0;
  } catch (error) {
    const isUsage = error instanceof UsageError || error instanceof MissingRelease;
    console.error(isUsage ? `${error.message}\n\n${USAGE}` : error);
    return isUsage ? 2 : 3;
  }
}

if (isWorker) serveOrders();
else {
  const code = await main();
  // After an error, other cases may still be running.
  process.stdout.write("", () => process.exit(code));
}
