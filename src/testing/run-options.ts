import { inspect } from "node:util";
import { badOption, checkFields, type Options } from "../env/index.ts";
import { checkSeed } from "./local-machine.ts";

export type Generate = (random: () => number) => unknown;

type RunOptions = Options<{ runs: number; seed: number; queries: Generate }> & { readonly commands: Generate };

/**
 * Validates the options of `checkMachine` and `recordHistory`.
 *
 * @throws `bad-option`
 */
export function checkRunOptions(options: RunOptions): RunOptions & { readonly seed: number } {
  checkFields(options, "options", ["runs", "seed", "commands", "queries"]);
  const { runs, commands, queries } = options;
  if (runs !== undefined && (!Number.isSafeInteger(runs) || runs < 1))
    throw badOption("runs", `must be a positive integer, got ${inspect(runs)}`);
  if (typeof commands !== "function") throw badOption("commands", "must be a function that returns a random command");
  if (queries !== undefined && typeof queries !== "function")
    throw badOption("queries", "must be a function that returns a random query");
  return { runs, commands, queries, seed: checkSeed(options.seed) };
}
