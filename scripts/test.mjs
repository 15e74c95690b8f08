// npm test [-- [--lint | --long | --full] [--timed | --untimed] [--isolate] [--update] [node options] [files or folders]]
//
// Without paths, runs one tier of test-files.mjs. With paths, runs the tests there, whatever their tier.
//
// --untimed  runs only the long tests that never wait for real time: see test-schedule.mjs
// --timed    runs only the others
// --isolate  gives every file its own process, to find out whether a failure comes from an earlier file
// --update   rewrites the snapshots
import { existsSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { ensureDependencies, ROOT } from "./ensure-dependencies.mjs";
import { BUSY_V8_OPTIONS, compile, runNode } from "./run.mjs";
import { filesAt, filesOfTier, tierOf, unsupportedFiles } from "./test-files.mjs";
import { SLOW_FILES, UNTIMED_BATCHES } from "./test-schedule.mjs";

const TIER_FLAGS = ["--lint", "--long", "--full"];
const OWN_FLAGS = [...TIER_FLAGS, "--timed", "--untimed", "--isolate", "--update"];
const UNTIMED = UNTIMED_BATCHES.map((batch) => batch.map((name) => join(ROOT, name)));
const SLOW = SLOW_FILES.map((name) => join(ROOT, name));

const given = process.argv.slice(2);
const options = given.filter((one) => one.startsWith("-") && !OWN_FLAGS.includes(one));
/** One more than there are cores, if some tests wait for real time. */
const processes = availableParallelism() + (given.includes("--untimed") ? 0 : 1);
const files = wantedFiles();

ensureDependencies();
// Coverage and watching need the sources themselves. Files outside of the repository have no place in the folder of compiled files.
const needsSources =
  options.some((option) => /^--(watch|experimental-test-coverage)/.test(option)) ||
  files.some((file) => !file.startsWith(ROOT));
const compiled = needsSources ? undefined : await compile(files).catch(reportWhy);
// Workers wrap each file in a suite. Node's filters would hide that suite's failures, and only our reporter notices a file that did not finish.
const usesWorkers = compiled !== undefined && !options.some((one) => /^--test-(only|\w+-pattern|reporter)/.test(one));

const defaults = {
  "--test-concurrency": String(processes),
  // Node 20 applies this to a whole process.
  "--test-timeout": "900000",
  "--test-reporter": compiled === undefined ? "spec" : import.meta.resolve("./test-reporter.mjs"),
};
const settings = Object.entries(defaults)
  .filter(([name]) => !options.some((option) => option.startsWith(name)))
  .map(([name, value]) => `${name}=${value}`);
// The reporter of this repository translates stacks itself.
const sourceMaps = settings.some((one) => one.endsWith("test-reporter.mjs")) ? [] : ["--enable-source-maps"];
runNode(
  [
    "--test",
    ...BUSY_V8_OPTIONS,
    ...sourceMaps,
    ...settings,
    ...options,
    ...(usesWorkers ? writeWorkers() : files.map((file) => compiled?.pathOf(file) ?? file)),
  ],
  {
    cwd: ROOT,
    env: {
      ...(given.includes("--update") && { MOSAIK_UPDATE_SNAPSHOTS: "1" }),
      MOSAIK_COMPILED: compiled?.folder,
    },
    typeScript: compiled === undefined,
  },
);

function wantedFiles() {
  const isOfNode = (one) =>
    /^--(test-|experimental-test-|watch|cpu-prof)/.test(one) || process.allowedNodeEnvironmentFlags.has(one);
  const unknown = options.find((one) => !isOfNode(one));
  if (unknown !== undefined) exitWithUsage(`unknown option: ${unknown}`);
  const paths = given.filter((argument) => !argument.startsWith("-"));
  const tiers = TIER_FLAGS.filter((flag) => given.includes(flag)).map((flag) => flag.slice(2));
  for (const path of paths) if (!existsSync(path)) exitWithUsage(`no such file or folder: ${path}`);
  const found =
    paths.length > 0
      ? paths.flatMap((path) => filesAt(resolve(path)))
      : (tiers.length > 0 ? tiers : ["quick"]).flatMap(filesOfTier).filter(runsHere);
  const wanted = [...new Set(found)].filter((file) => !given.includes(isUntimed(file) ? "--timed" : "--untimed"));
  if (wanted.length === 0) exitWithUsage("no *.test.ts file found");
  return [...SLOW.filter((file) => wanted.includes(file)), ...wanted.filter((file) => !SLOW.includes(file)).sort()];
}

function runsHere(file) {
  const name = relative(ROOT, file).replaceAll("\\", "/");
  const need = unsupportedFiles(process.platform)[name];
  if (need !== undefined) console.error(`${name}: left out, because it needs ${need}`);
  return need === undefined;
}

function isUntimed(file) {
  return UNTIMED.some((batch) => batch.includes(file));
}

function exitWithUsage(message) {
  console.error(
    `${message}\nusage: npm test -- [--lint | --long | --full] [--timed | --untimed] [--isolate] [--update] [node options] [PATH...]`,
  );
  process.exit(2);
}

/** The runner then runs the sources, so that only the broken file fails. */
function reportWhy(error) {
  console.error(`tests run from their sources, because compiling them failed: ${error.message.split("\n")[0]}`);
  return undefined;
}

/**
 * Returns, for each process, the files that it may run. The quick tests are shared by several processes, each of which claims the next file when it is
 * free. The lint tests run in one process, which parses the sources once. Untimed tests run in their batches. Every other file has its own process.
 */
function batches() {
  if (given.includes("--isolate")) return files.map((file) => [file]);
  const [quick, lint] = ["quick", "lint"].map((tier) => files.filter((file) => tierOf(file) === tier));
  const others = files.filter((file) => !quick.includes(file) && !lint.includes(file) && !isUntimed(file));
  const untimed = UNTIMED.map((batch) => batch.filter((file) => files.includes(file)));
  const shared = quick.slice(0, processes).map((first) => [first, ...quick.slice(processes)]);
  return [...shared, lint, ...untimed, ...others.map((file) => [file])].filter((batch) => batch.length > 0);
}

function writeWorkers() {
  const names = files.map((file) => JSON.stringify(relative(ROOT, file)));
  writeFileSync(join(compiled.folder, "files"), names.join("\n"));
  return batches().map(writeWorker);
}

/** Writes the program that runs a batch, and returns its path. Node runs the programs in the order of their names. */
function writeWorker(batch, number) {
  const path = join(compiled.folder, `worker-${String(number).padStart(3, "0")}.mjs`);
  const entries = batch.map((file) => ({
    name: relative(ROOT, file),
    url: pathToFileURL(compiled.pathOf(file)).href,
    isShared: tierOf(file) === "quick" || isUntimed(file),
  }));
  writeFileSync(
    path,
    `import { runFiles } from ${JSON.stringify(import.meta.resolve("./test-worker.mjs"))};
await runFiles(${JSON.stringify(entries)}, ${JSON.stringify(compiled.folder)});\n`,
  );
  return path;
}
