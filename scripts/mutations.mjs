// Runs the simulator on mutated copies of the source. A named invariant must catch each mutation, on a seed that passes without it.
//
// The pinned seed of a mutation runs first. A change to the code can shift what a seed does, so other seeds are searched if the pinned one no longer
// catches the mutation. `--pin` writes the seed that did into the mutation's file.
import { fork } from "node:child_process";
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Compiled } from "./compile.mjs";
import { ROOT } from "./ensure-dependencies.mjs";
import { MutationError, mutatedFiles, mutationNames, pinMutation, readMutation } from "./mutation-files.mjs";
import { BUSY_V8_OPTIONS } from "./run.mjs";

const SIMULATOR = join(ROOT, "test", "sim", "random", "main.ts");
/** Unexpected errors. They break no promise of the system, so they do not count as catching a mutation. */
const NAMELESS = new Set(["no-bug", "assertion"]);
/** A mutation can cause an endless loop, which the simulator's own limits cannot interrupt. */
const SEED_MS_MAX = 600_000;

const isCaught = ({ verdict, invariant }) => verdict === "violation" && !NAMELESS.has(invariant);

/** @returns the exit code: 1 if a mutation escaped, or if its control failed */
export async function runMutations(args) {
  let wanted;
  try {
    wanted = parse(args);
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    return 2;
  }
  const startMs = Date.now();
  const waiting = [...wanted.names];
  let failed = 0;
  try {
    const passesUnchanged = await createControl();
    const work = async () => {
      for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
        const mutation = readMutation(name);
        const result = await tryMutation(mutation, wanted, passesUnchanged);
        if (!result.caught || !result.controlOk) failed++;
        else if (wanted.pin) pinMutation(name, result.seed);
        // The process exits with this code if its output is closed early.
        if (failed > 0) process.exitCode = 1;
        console.log(wanted.json ? JSON.stringify(result) : describe(result, mutation, wanted));
      }
    };
    await Promise.all(Array.from({ length: availableParallelism() }, work));
  } catch (error) {
    process.stderr.write(`${error instanceof MutationError ? error.message : error.stack}\n`);
    return 3;
  }
  const summary = { type: "summary", runs: wanted.names.length, failed, wallMs: Date.now() - startMs };
  if (wanted.json) console.log(JSON.stringify(summary));
  else console.log(`${summary.runs} mutations, ${failed} failed, ${(summary.wallMs / 1000).toFixed(1)} s`);
  return failed === 0 ? 0 : 1;
}

function parse(args) {
  const { values } = parseArgs({
    args,
    options: {
      seed: { type: "string" },
      seeds: { type: "string" },
      mutation: { type: "string" },
      mutations: { type: "boolean", default: false },
      pin: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
    },
  });
  const all = mutationNames();
  if (values.mutation !== undefined && !all.includes(values.mutation)) {
    throw new Error(`there is no mutation "${values.mutation}"; there are: ${all.join(", ")}`);
  }
  const base = Number(values.seed ?? 1);
  const seeds = values.seeds === undefined ? undefined : Number(values.seeds);
  if (!Number.isSafeInteger(base) || (seeds !== undefined && !(Number.isSafeInteger(seeds) && seeds > 0))) {
    throw new Error("--seed and --seeds must be whole numbers");
  }
  const names = values.mutation === undefined ? all : [values.mutation];
  const usesPins = values.seed === undefined && seeds === undefined;
  return { names, base, seeds, usesPins, pin: values.pin, json: values.json };
}

/** Returns a function that checks a seed on the unchanged source. Many mutations pin the same seed, so each seed runs only once. */
async function createControl() {
  const compiled = new Compiled();
  await compiled.add([SIMULATOR]);
  const runs = new Map();
  return async (story, seed) => {
    const key = `${seed} ${story}`;
    const isFailure = ({ verdict }) => verdict !== "ok";
    if (!runs.has(key)) runs.set(key, findRun(compiled, { name: "control", story }, seed, 1, isFailure));
    return (await runs.get(key)) === undefined;
  };
}

async function tryMutation(mutation, { base, seeds = mutation.seeds, usesPins }, passesUnchanged) {
  const { name, story, seed: pinned } = mutation;
  const texts = mutatedFiles(mutation);
  const compiled = new Compiled();
  try {
    await compiled.add([SIMULATOR], (path) => texts.get(path) ?? readFileSync(path, "utf8"));
    let caught = usesPins && pinned !== undefined ? await findRun(compiled, mutation, pinned, 1, isCaught) : undefined;
    caught ??= await findRun(compiled, mutation, base, seeds, isCaught);
    if (caught === undefined)
      return { type: "mutation", name, caught: false, seed: null, invariant: null, controlOk: true };
    return { type: "mutation", name, caught: true, ...caught, controlOk: await passesUnchanged(story, caught.seed) };
  } finally {
    compiled.remove();
  }
}

/** Runs seeds in order, in one process, and returns the first whose report matches. */
function findRun(compiled, { name, story }, base, seeds, matches) {
  const args = [`--seed=${base}`, `--seeds=${seeds}`, ...(story === undefined ? [] : [`--story=${story}`])];
  // See test/sim/random/processes.ts: the process runs all these seeds itself, and sends a message for each.
  const env = { ...process.env, MOSAIK_SIM_SHARE: "0/1" };
  const child = fork(compiled.pathOf(SIMULATOR), args, { env, execArgv: BUSY_V8_OPTIONS, serialization: "advanced" });
  const stop = () => child.kill("SIGKILL");
  const timer = setTimeout(stop, SEED_MS_MAX);
  process.on("exit", stop);
  return new Promise((resolve, reject) => {
    let seed = base;
    let found;
    child.on("message", ({ report }) => {
      if (found !== undefined) return;
      timer.refresh();
      if (matches(report)) found = { seed, invariant: report.invariant };
      if (++seed === base + seeds || found !== undefined) stop();
    });
    child.on("error", reject);
    child.on("close", (code, signal) => {
      if (found !== undefined || seed === base + seeds) resolve(found);
      else reject(new MutationError(`${name}: the simulator exited with ${signal ?? code} at seed ${seed}`));
    });
  }).finally(() => {
    clearTimeout(timer);
    process.off("exit", stop);
  });
}

function describe({ name, caught, seed, invariant, controlOk }, mutation, { usesPins, pin }) {
  if (!caught) return `${name}: ESCAPED`;
  const text = `${name}: caught by ${invariant} on seed ${seed}`;
  if (!controlOk) return `${text}, but the CONTROL failed`;
  return usesPins && !pin && seed !== mutation.seed
    ? `${text}, which is not its pinned seed (update it with --pin)`
    : text;
}
