// Puts known bugs back into copies of the source. Each must be caught by a check that passes without it: the test that the mutation names, or, with
// `--seed`, `--seeds` or `--minutes`, a search by random runs.
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { Compiled } from "./compile.mjs";
import { MutationError, mutatedFiles, mutationNames, readMutation } from "./mutation-files.mjs";
import { randomRuns } from "./mutation-search.mjs";
import { namedTests } from "./mutation-tests.mjs";

/** @returns the exit code: 1 if a mutation escaped, or if its control failed */
export async function runMutations(args) {
  let wanted;
  try {
    wanted = parse(args);
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    return 2;
  }
  const { names, check, isJson } = wanted;
  const startMs = Date.now();
  let failed = 0;
  try {
    const waiting = names.map(readMutation);
    const unchanged = new Compiled();
    await unchanged.add([...new Set(waiting.map(check.sourceOf))]);
    const work = async () => {
      for (let mutation = waiting.shift(); mutation !== undefined; mutation = waiting.shift()) {
        const result = await tryMutation(mutation, check, unchanged);
        if (!result.caught || !result.controlOk) failed++;
        // The process exits with this code if its output is closed early.
        if (failed > 0) process.exitCode = 1;
        console.log(isJson ? JSON.stringify(result) : describe(result));
      }
    };
    await Promise.all(Array.from({ length: availableParallelism() }, work));
  } catch (error) {
    process.stderr.write(`${error instanceof MutationError ? error.message : error.stack}\n`);
    return 3;
  }
  const summary = { type: "summary", runs: names.length, failed, wallMs: Date.now() - startMs };
  if (isJson) console.log(JSON.stringify(summary));
  else console.log(`${summary.runs} mutations, ${failed} failed, ${(summary.wallMs / 1000).toFixed(1)} s`);
  return failed === 0 ? 0 : 1;
}

function parse(args) {
  const { values } = parseArgs({
    args,
    options: {
      seed: { type: "string" },
      seeds: { type: "string" },
      minutes: { type: "string" },
      mutation: { type: "string", multiple: true },
      mutations: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
    },
  });
  const all = mutationNames();
  const unknown = values.mutation?.find((name) => !all.includes(name));
  if (unknown !== undefined) throw new Error(`there is no mutation "${unknown}"; there are: ${all.join(", ")}`);
  const isSearch = (values.seed ?? values.seeds ?? values.minutes) !== undefined;
  return {
    names: values.mutation ?? all.filter((name) => !isSearch || hasStory(name)),
    check: isSearch ? randomRuns(parseSearch(values)) : namedTests(),
    isJson: values.json,
  };
}

/** Random runs cannot find the other bugs, because they lack the feature or an invariant for it. */
function hasStory(name) {
  return readMutation(name).story !== undefined;
}

function parseSearch({ seed = 1, seeds, minutes = Number.POSITIVE_INFINITY }) {
  const search = {
    base: Number(seed),
    seeds: seeds === undefined ? undefined : Number(seeds),
    minutes: Number(minutes),
  };
  if (!Number.isSafeInteger(search.base)) throw new Error("--seed must be a whole number");
  if (seeds !== undefined && !(Number.isSafeInteger(search.seeds) && search.seeds >= 1))
    throw new Error("--seeds must be a whole number above 0");
  if (!(search.minutes > 0)) throw new Error("--minutes must be a number above 0");
  return search;
}

/**
 * @param check.sourceOf - returns the file to compile for a mutation
 * @param check.find - runs the mutated file, and returns the `seed` and `invariant` that caught the bug, if any
 * @param check.passes - repeats that run with the unchanged file
 */
async function tryMutation(mutation, check, unchanged) {
  const { name } = mutation;
  const source = check.sourceOf(mutation);
  const texts = mutatedFiles(mutation);
  const compiled = new Compiled();
  try {
    await compiled.add([source], (path) => texts.get(path) ?? readFileSync(path, "utf8"));
    const found = await check.find(compiled.pathOf(source), mutation);
    if (found === undefined)
      return { type: "mutation", name, caught: false, seed: null, invariant: null, controlOk: true };
    const controlOk = await check.passes(unchanged.pathOf(source), mutation, found);
    return { type: "mutation", name, caught: true, ...found, controlOk };
  } finally {
    compiled.remove();
  }
}

function describe({ name, caught, seed, invariant, controlOk }) {
  if (!caught) return `${name}: ESCAPED`;
  const text = `${name}: caught by ${seed === null ? `"${invariant}"` : `${invariant} on seed ${seed}`}`;
  return controlOk ? text : `${text}, but the CONTROL failed`;
}
