/**
 * npm run test:sql -- [--seed N] [--seeds COUNT]
 *
 * Compares the sessions of the seeds N to N + COUNT - 1 on the built package and on SQLite. See README.md.
 */
import { parseArgs } from "node:util";
import type { Failure } from "./compare.ts";
import { sessionOf } from "./sessions.ts";

const SEEDS = 250;
/** Keeps a simulation well below its limit of one virtual hour. */
const SESSIONS_PER_CLUSTER = 200;

function wholeNumber(name: string, text: string, min: number): number {
  if (/^\d{1,15}$/.test(text) && Number(text) >= min) return Number(text);
  throw new Error(`--${name} must be a whole number of at least ${min}, got ${text}`);
}

function parseOptions(): { first: number; count: number } {
  try {
    const { values } = parseArgs({
      options: { seed: { type: "string", default: "1" }, seeds: { type: "string", default: String(SEEDS) } },
    });
    return { first: wholeNumber("seed", values.seed, 0), count: wholeNumber("seeds", values.seeds, 1) };
  } catch (error) {
    console.error(`${(error as Error).message}\nusage: npm run test:sql -- [--seed N] [--seeds COUNT]`);
    process.exit(2);
  }
}

function printDifference({ expected, actual }: Failure): void {
  console.log(`  SQLite: ${JSON.stringify(expected)}\n  mosaik: ${JSON.stringify(actual)}`);
}

async function main(): Promise<number> {
  const { first, count } = parseOptions();
  // Imported only here, so that a missing build counts as a failure of the harness.
  const { compare } = await import("./compare.ts");
  const { shrink } = await import("./shrink.ts");
  const known = new Map<string, number>();
  const failures: Failure[] = [];
  for (let from = first; from < first + count; from += SESSIONS_PER_CLUSTER) {
    const length = Math.min(SESSIONS_PER_CLUSTER, first + count - from);
    const comparison = await compare(Array.from({ length }, (_, at) => sessionOf(from + at)));
    for (const name of comparison.known) known.set(name, (known.get(name) ?? 0) + 1);
    for (const failure of comparison.failures) {
      const { seed, kind } = failure.session;
      // The earlier sessions of the cluster decide its leader and its timing.
      console.log(
        `seed ${seed} (${kind}) differs. Repeat: npm run test:sql -- --seed ${from} --seeds ${seed - from + 1}`,
      );
      printDifference(failure);
      failures.push(failure);
    }
  }
  if (failures[0] !== undefined) {
    const smallest = await shrink(failures[0]);
    console.log(`The first of them, shrunk: ${JSON.stringify(smallest.session)}`);
    printDifference(smallest);
  }
  for (const [name, sessions] of [...known].sort((a, b) => b[1] - a[1]))
    console.log(`${String(sessions).padStart(6)}  known: ${name}`);
  console.log(`${count} sessions from seed ${first}, ${failures.length} with an unknown difference`);
  return failures.length > 0 ? 1 : 0;
}

process.exitCode = await main().catch((error) => {
  console.error(error);
  return 3;
});
