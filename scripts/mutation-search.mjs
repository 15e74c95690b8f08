// Searches for a mutation's bug with the simulator's random runs, to show that they still find such bugs.
import { fork } from "node:child_process";
import { join } from "node:path";
import { ROOT } from "./ensure-dependencies.mjs";
import { MutationError } from "./mutation-files.mjs";
import { isNamedInvariant } from "./mutation-reporter.mjs";
import { BUSY_V8_OPTIONS } from "./run.mjs";

const SIMULATOR = join(ROOT, "test", "sim", "random", "main.ts");
/** A mutation can cause an endless loop, which the simulator's own limits cannot interrupt. */
const SEED_MS_MAX = 600_000;

/** How many seeds may pass before a bug has escaped, by story. Cheap runs get more. */
const SEEDS_BY_STORY = { core: 3_000, gossip: 500, access: 300, services: 300, streams: 300, hostile: 300 };
const SEEDS_OF_OTHER_STORIES = 100;

const isCaught = ({ verdict, invariant }) => verdict === "violation" && isNamedInvariant(invariant);
const isFailure = ({ verdict }) => verdict !== "ok";

/** A check for mutations.mjs. For each mutation, it tries seeds from `base` on, until `seeds` or `minutes` is reached. */
export function randomRuns(search) {
  // Many mutations are caught by the same seed, so each control runs only once.
  const controls = new Map();
  return {
    sourceOf: () => SIMULATOR,
    find: (program, mutation) => findRun(program, mutation, search, isCaught),
    async passes(program, { story }, { seed }) {
      const key = `${seed} ${story}`;
      const one = { ...search, base: seed, seeds: 1 };
      if (!controls.has(key)) controls.set(key, findRun(program, { name: "control", story }, one, isFailure));
      return (await controls.get(key)) === undefined;
    },
  };
}

/** Runs seeds in order, in one process, and returns the first whose report matches. */
function findRun(program, { name, story }, search, matches) {
  const { base, minutes } = search;
  const fixed = SEEDS_BY_STORY[story] ?? SEEDS_OF_OTHER_STORIES;
  const seeds = search.seeds ?? (Number.isFinite(minutes) ? Number.MAX_SAFE_INTEGER : fixed);
  const args = [`--seed=${base}`, `--seeds=${seeds}`, ...(story === undefined ? [] : [`--story=${story}`])];
  // See test/sim/random/processes.ts: the process runs all these seeds itself, and sends a message for each.
  const env = { ...process.env, MOSAIK_SIM_SHARE: "0/1" };
  const child = fork(program, args, { env, execArgv: BUSY_V8_OPTIONS, serialization: "advanced" });
  const stop = () => child.kill("SIGKILL");
  const timer = setTimeout(stop, SEED_MS_MAX);
  const endMs = Date.now() + minutes * 60_000;
  process.on("exit", stop);
  return new Promise((resolve, reject) => {
    let seed = base;
    let isOver = false;
    let found;
    child.on("message", ({ report }) => {
      if (isOver) return;
      timer.refresh();
      if (matches(report)) found = { seed, invariant: report.invariant };
      isOver = ++seed - base === seeds || found !== undefined || Date.now() >= endMs;
      if (isOver) stop();
    });
    child.on("error", reject);
    child.on("close", (code, signal) => {
      if (isOver) resolve(found);
      else reject(new MutationError(`${name}: the simulator exited with ${signal ?? code} at seed ${seed}`));
    });
  }).finally(() => {
    clearTimeout(timer);
    process.off("exit", stop);
  });
}
