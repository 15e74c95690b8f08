// node scripts/ci-plan.mjs seed | quick | long
//
// Prints the seed of `.ci/run` for this commit, or the test files of a tier that it runs with that seed.
import { createHash } from "node:crypto";
import { relative } from "node:path";
import { fileURLToPath } from "node:url";
import { ROOT } from "./ensure-dependencies.mjs";
import { filesOfTier } from "./test-files.mjs";
import { HEAVY_FILES } from "./test-schedule.mjs";
import { changedFiles, git, testFoldersOf } from "./test-selection.mjs";

/** A commit runs one of this many shares of the tests that nothing else selects. */
export const SHARES = 12;
const DAY_S = 86_400;

/**
 * A change in any area can break compatibility with the releases, the package, and the examples and generated pages of the manual. The explorer of
 * the Raft core also reads `test/mutations`, which belongs to no area.
 */
const ALWAYS = [
  "test/sim/model/core.test.ts",
  "test/released/",
  "test/lint/house/package.long.test.ts",
  "test/lint/house/public-types.long.test.ts",
  "test/lint/docs/compiled.long.test.ts",
  "test/lint/docs/reference.long.test.ts",
];

/**
 * Selects the tests that run after `npm test`. The rotating share includes light tests, because `npm test` runs them only with fixed seeds.
 *
 * @param changed - the changed files, relative to the repository
 */
export function selectForCommit(tier, seed, changed) {
  const folders = [...new Set(changed.flatMap(testFoldersOf))].map((folder) => `${folder}/`);
  const names = filesOfTier(tier).map((path) => relative(ROOT, path));
  return names.filter((name, at) => {
    const isIn = (paths) => paths.some((path) => name.startsWith(path));
    if ((at + seed) % SHARES === 0) return true;
    if (tier === "long") return isIn(ALWAYS);
    return HEAVY_FILES.includes(name) && (isIn(ALWAYS) || isIn(folders));
  });
}

/**
 * The seed comes from the commit's product code, so a failure stays until it is fixed: a change to a page cannot hide it, and a corrected test runs
 * with the seed that it failed with. It is never 1, the seed of `npm test`.
 */
function seedOfCommit() {
  const files = git("ls-tree", "-r", "HEAD", "src").split("\n");
  const product = files.filter((line) => !line.endsWith(".test.ts")).join("\n");
  return 2 + Number.parseInt(createHash("sha256").update(product).digest("hex").slice(0, 7), 16);
}

/** A branch is compared with main. A clone of main does not know what was checked last, so the last day of its commits counts as the change. */
function filesOfChange() {
  const [main] = git("for-each-ref", "--format=%(objectname)", "--no-contains=HEAD", "refs/remotes/origin/main").split(
    "\n",
  );
  const dayBefore = Number(git("log", "-1", "--format=%ct")) - DAY_S;
  const base =
    process.env.MOSAIK_CI_BASE ||
    (main === "" ? git("rev-list", "-1", `--min-age=${dayBefore}`, "HEAD") : git("merge-base", "HEAD", main)).trim();
  return base === "" ? git("ls-files", "-z").split("\0") : changedFiles(base);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const wanted = process.argv[2];
  const seed = Number(process.env.MOSAIK_TEST_SEED ?? seedOfCommit());
  if (!["seed", "quick", "long"].includes(wanted) || !Number.isSafeInteger(seed)) {
    console.error("usage: [MOSAIK_TEST_SEED=N] node scripts/ci-plan.mjs seed | quick | long");
    process.exit(2);
  }
  console.log(wanted === "seed" ? String(seed) : selectForCommit(wanted, seed, filesOfChange()).join("\n"));
}
