// Which files a call of `npm test` runs, and in which order. The header of test.mjs describes the arguments.
import { spawnSync } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { join, relative, resolve, sep } from "node:path";
import { ROOT } from "./ensure-dependencies.mjs";
import { filesIn, filesOfTier, tierOf, unsupportedFiles } from "./test-files.mjs";
import { HEAVY_FILES, SLOW_FILES, UNTIMED_BATCHES } from "./test-schedule.mjs";

const TIER_FLAGS = ["--lint", "--long", "--full"];
const FLAGS = [...TIER_FLAGS, "--all", "--isolate", "--update"];
const pathsOf = (names) => names.map((name) => join(ROOT, name));
const HEAVY = pathsOf(HEAVY_FILES);
const FIRST = [...pathsOf(SLOW_FILES), ...HEAVY];
export const UNTIMED = UNTIMED_BATCHES.map(pathsOf);

/** The folders of test/features that test a folder of the source with a different name. */
const FEATURES = {
  "src/backup": ["cli", "operate"],
  "src/client": ["parity"],
  "src/collections/queue": ["queues"],
  "src/collections/remote": ["client", "gateway", "parity"],
  "src/collections/state/queue": ["queues"],
  "src/discovery/admission": ["access"],
  "src/matching": ["services", "streams"],
  "src/raft": ["groups"],
  "src/relay": ["transport"],
  "src/sqlite-thread": ["sqlite"],
  "src/terminal": ["cli"],
  "src/tickets": ["access"],
};

export const isUntimed = (file) => UNTIMED.some((batch) => batch.includes(file));

/** @returns this runner's `flags`, Node's `options`, the `paths`, and the `commit` of `--changed` */
export function parseArguments(args) {
  const wanted = { flags: new Set(), options: [], paths: [], commit: undefined };
  const rest = [...args];
  while (rest.length > 0) {
    const one = rest.shift();
    if (FLAGS.includes(one)) wanted.flags.add(one);
    else if (one === "--changed") wanted.commit = /^[^-]/.test(rest[0] ?? "") ? rest.shift() : "HEAD";
    else if (one.startsWith("--changed=")) wanted.commit = one.slice("--changed=".length);
    else if (isOptionOfNode(one)) wanted.options.push(one);
    else if (one.startsWith("-")) throw new Error(`unknown option: ${one}`);
    else if (existsSync(one)) wanted.paths.push(resolve(one));
    else throw new Error(`no such file or folder: ${one}`);
  }
  if (wanted.commit !== undefined && wanted.paths.length > 0)
    throw new Error("--changed cannot be combined with paths");
  return wanted;
}

function isOptionOfNode(one) {
  if (!one.startsWith("-")) return false;
  return /^--(test-|experimental-test-|watch|cpu-prof)/.test(one) || process.allowedNodeEnvironmentFlags.has(one);
}

/** @returns absolute paths, the slow files first */
export function selectFiles({ flags, paths, commit }) {
  const tiers = TIER_FLAGS.filter((flag) => flags.has(flag)).map((flag) => flag.slice(2));
  if (tiers.length === 0 || flags.has("--all")) tiers.push("quick");
  const inFolder = (folder) => filesIn(folder).filter((file) => tiers.includes(tierOf(file)) && runsHere(file));
  const found =
    paths.length > 0
      ? paths.flatMap((path) => (statSync(path).isDirectory() ? inFolder(path) : [path]))
      : filesOfTiers(tiers, flags, commit).filter(runsHere);
  const files = [...new Set(found)];
  if (files.length === 0) throw new Error(`found no test file of the tier ${tiers.join(" or ")}`);
  return [...FIRST.filter((file) => files.includes(file)), ...files.filter((file) => !FIRST.includes(file)).sort()];
}

function filesOfTiers(tiers, flags, commit) {
  const folders = commit === undefined ? [] : pathsOf([...new Set(changedFiles(commit).flatMap(testFoldersOf))]);
  return tiers.flatMap(filesOfTier).filter((file) => {
    if (flags.has("--all") || folders.some((folder) => file.startsWith(folder + sep))) return true;
    return tierOf(file) === "quick" ? !HEAVY.includes(file) : commit === undefined;
  });
}

/** Runs Git in this checkout, and returns its output. */
export function git(...args) {
  const { status, stdout, stderr, error } = spawnSync("git", args, { cwd: ROOT, encoding: "utf8" });
  if (status !== 0) throw new Error(`git ${args.join(" ")} failed: ${error?.message ?? stderr.trim()}`);
  return stdout;
}

/** The files that differ from a commit, including uncommitted and new ones. */
export function changedFiles(commit) {
  return [
    git("diff", "-z", "--name-only", "--no-renames", commit, "--"),
    git("ls-files", "-z", "--others", "--exclude-standard"),
  ].flatMap((names) => names.split("\0"));
}

/**
 * The folders with the tests of a file's area. Imports would not narrow the choice, because most scenarios load whole nodes.
 *
 * @param name - relative to the repository, with slashes
 */
export function testFoldersOf(name) {
  const area = /^src\/([^/]+)\//.exec(name)?.[1];
  if (area === undefined) return name.match(/^test(?:\/[^/]+){1,2}(?=\/)/g) ?? [];
  const others = Object.entries(FEATURES).flatMap(([folder, names]) => (name.startsWith(`${folder}/`) ? names : []));
  return [`src/${area}`, ...[area, ...others].map((feature) => `test/features/${feature}`)];
}

function runsHere(file) {
  const name = relative(ROOT, file).replaceAll("\\", "/");
  const need = unsupportedFiles(process.platform)[name];
  if (need !== undefined) console.error(`${name}: left out, because it needs ${need}`);
  return need === undefined;
}
