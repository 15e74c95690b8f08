// npm test [-- [--update] [--long] [node options] [files or folders]]
//
// Without paths, runs every *.test.ts under src/ and test/ but those of `LONG`, in order of their names. `--long` runs the others. `--update` writes
// the snapshots anew.
import { existsSync, readdirSync, statSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, resolve, sep } from "node:path";
import { compileTests } from "./compile-tests.mjs";
import { ensureDependencies, ROOT } from "./ensure-dependencies.mjs";
import { runNode } from "./run.mjs";

/**
 * Exhaustive searches, random runs, tests that run the compiler, and most of those with real processes. `npm test` leaves them out, since it must take
 * less than 10 minutes on two cores.
 */
const LONG = [
  "test/abuse",
  "test/access/issuers.test.ts",
  "test/access/programs.test.ts",
  "test/adapters",
  "test/cli",
  "test/collections/programs.test.ts",
  "test/demo",
  "test/docs/compiled.test.ts",
  "test/docs/programs.test.ts",
  "test/docs/reference.test.ts",
  "test/e2e",
  "test/examples",
  "test/groups/many-groups.test.ts",
  "test/groups/scenarios-sync.test.ts",
  "test/house/package.test.ts",
  "test/house/public-types.test.ts",
  "test/house/runner.test.ts",
  "test/house/types.test.ts",
  "test/house/unawaited.test.ts",
  "test/inspection/survey.test.ts",
  "test/model",
  "test/operate",
  "test/random",
  "test/storage/crash.test.ts",
  "test/stories",
  "test/streams/random.test.ts",
].map((path) => join(ROOT, path));

const given = process.argv.slice(2);
const paths = given.filter((argument) => !argument.startsWith("-"));
const options = given.filter((argument) => argument.startsWith("-") && !["--update", "--long"].includes(argument));
const update = given.includes("--update");

for (const path of paths) {
  if (existsSync(path)) continue;
  console.error(`no such file or folder: ${path}`);
  process.exit(2);
}
const folders = paths.length > 0 ? paths.map((path) => resolve(path)) : [join(ROOT, "src"), join(ROOT, "test")];
const isLong = (file) => LONG.some((path) => file === path || file.startsWith(path + sep));
const files = folders
  .flatMap(testFiles)
  .filter((file) => paths.length > 0 || isLong(file) === given.includes("--long"))
  .sort();
if (files.length === 0) {
  console.error("no *.test.ts file found");
  process.exit(2);
}

ensureDependencies();
// Coverage and watching need the sources themselves. Files outside of the repository have no place in the folder of compiled files.
const needsSources =
  options.some((option) => /^--(watch|experimental-test-coverage)/.test(option)) ||
  files.some((file) => !file.startsWith(ROOT));
// An interrupted run deletes the compiled files, but only after nothing writes them any more.
let isInterrupted = false;
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => (isInterrupted = true));
const compiled = needsSources ? undefined : await compileTests(files).catch(tellWhy);
process.on("exit", () => compiled?.remove());
if (isInterrupted) process.exit(3);
// A closed terminal ends the run as a supervisor does.
process.on("SIGHUP", () => process.kill(process.pid, "SIGTERM"));

const defaults = {
  "--test-concurrency": String(Math.max(2, availableParallelism())),
  // Node 20 applies it to a whole file, and the stories take minutes on a slow machine.
  "--test-timeout": "900000",
  "--test-reporter": compiled === undefined ? "spec" : import.meta.resolve("./test-reporter.mjs"),
};
const settings = Object.entries(defaults)
  .filter(([name]) => !options.some((option) => option.startsWith(name)))
  .map(([name, value]) => `${name}=${value}`);
runNode(["--test", ...settings, ...options, ...(compiled?.files ?? files)], {
  cwd: ROOT,
  env: {
    ...(update && { MOSAIK_UPDATE_SNAPSHOTS: "1" }),
    ...(compiled !== undefined && { MOSAIK_COMPILED_TESTS: compiled.folder }),
  },
  typeScript: compiled === undefined,
});

/** Reports why compiling failed. The runner then runs the sources, so that only the broken file fails. */
function tellWhy(error) {
  if (!isInterrupted)
    console.error(`tests run from their sources, since compiling them failed: ${error.message.split("\n")[0]}`);
  return undefined;
}

function testFiles(path) {
  if (!statSync(path).isDirectory()) return [path];
  return readdirSync(path, { withFileTypes: true })
    .filter((entry) => entry.name !== "node_modules" && entry.name !== "dist")
    .flatMap((entry) => {
      const inner = join(path, entry.name);
      if (entry.isDirectory()) return testFiles(inner);
      return entry.name.endsWith(".test.ts") ? [inner] : [];
    });
}
