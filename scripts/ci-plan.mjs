// node scripts/ci-plan.mjs
//
// Prints the test files that `.ci/run` runs after `npm test`.
import { relative } from "node:path";
import { fileURLToPath } from "node:url";
import { ROOT } from "./ensure-dependencies.mjs";
import { filesOfTier } from "./test-files.mjs";
import { HEAVIEST_FILES, HEAVY_FILES } from "./test-schedule.mjs";
import { changedFiles, git, testFoldersOf } from "./test-selection.mjs";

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

/** @param changed - the changed files, relative to the repository */
export function selectForChange(changed) {
  const areas = [...new Set(changed.flatMap(testFoldersOf))].map((folder) => `${folder}/`);
  const isIn = (paths) => (name) => paths.some((path) => name.startsWith(path));
  const long = filesOfTier("long").map((path) => relative(ROOT, path));
  const ofAreas = HEAVY_FILES.filter((name) => !HEAVIEST_FILES.includes(name)).filter(isIn(areas));
  return [...new Set([...[...long, ...HEAVY_FILES].filter(isIn(ALWAYS)), ...ofAreas])];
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

if (process.argv[1] === fileURLToPath(import.meta.url)) console.log(selectForChange(filesOfChange()).join("\n"));
