// Runs the test that a mutation names.
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { ROOT } from "./ensure-dependencies.mjs";
import { MutationError } from "./mutation-files.mjs";
import { PREFIX } from "./mutation-reporter.mjs";
import { BUSY_V8_OPTIONS } from "./run.mjs";

/** A mutation can cause an endless loop. */
const TEST_MS_MAX = 300_000;

/** A check for mutations.mjs. */
export function namedTests() {
  // Mutations may name the same test, so each control runs only once.
  const controls = new Map();
  return {
    sourceOf: ({ test }) => join(ROOT, test),
    async find(program, { name, test, testCase }) {
      const { results, code } = await runTests(program, testCase);
      if (code === 0 && results.length === 0) throw new MutationError(`${name}: ${test} has no test "${testCase}"`);
      const caught = results.find(({ outcome }) => outcome === "caught");
      if (caught !== undefined) return { seed: null, invariant: caught.name };
      const threw = results.find(({ outcome }) => outcome === "threw");
      if (threw !== undefined) console.error(`${name}: "${threw.name}" failed without an assertion: ${threw.message}`);
      else if (code !== 0) console.error(`${name}: ${test} crashed or timed out`);
      return undefined;
    },
    async passes(program, { test, testCase }) {
      const key = `${test} ${testCase}`;
      if (!controls.has(key)) controls.set(key, runTests(program, testCase));
      const { results, code } = await controls.get(key);
      return code === 0 && results.every(({ outcome }) => outcome === "passed");
    },
  };
}

/** Runs the tests whose names contain `text`, until one of them catches a bug. */
function runTests(program, text) {
  const reporter = `--test-reporter=${import.meta.resolve("./mutation-reporter.mjs")}`;
  const filter = text === undefined ? [] : [`--test-name-pattern=${text.replace(/[^\w ]/g, "\\$&")}`];
  // With the first variable a process reports to a parent's test runner, and the others would change the tests' seeds.
  const env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(NODE_TEST_CONTEXT|MOSAIK_(TEST_)?SEEDS?)$/.test(name)),
  );
  const child = spawn(process.execPath, [...BUSY_V8_OPTIONS, reporter, ...filter, program], {
    cwd: ROOT,
    env,
    stdio: ["ignore", "pipe", "inherit"],
    timeout: TEST_MS_MAX,
    killSignal: "SIGKILL",
  });
  const stop = () => child.kill("SIGKILL");
  process.on("exit", stop);
  const results = [];
  createInterface(child.stdout).on("line", (line) => {
    if (!line.startsWith(PREFIX)) return;
    results.push(JSON.parse(line.slice(PREFIX.length)));
    if (results.at(-1).outcome === "caught") stop();
  });
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (code) => resolve({ results, code }));
  }).finally(() => process.off("exit", stop));
}
