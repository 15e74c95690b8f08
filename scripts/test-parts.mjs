// The parts of `npm run test:full` and `npm run test:release`, and how `--only` and `--shard` choose among them.
import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { ROOT } from "./ensure-dependencies.mjs";
import { filesOfTier } from "./test-files.mjs";

const RELEASES = readdirSync(join(ROOT, "test", "released"))
  .filter((name) => /^\d+\.\d+\.\d+$/.test(name))
  .sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
/** `test:full` ends within 45 minutes. The rest is for the seeds that are running when this time is up. */
export const FULL_MINUTES = 43;
const SEARCH_MINUTES_MIN = 0.1;

/**
 * @param minutes - an estimate for two slow cores, used to balance the shards
 * @param script - its name in package.json
 */
const part = (name, minutes, script, args, env = {}) => ({ name, minutes, script, args, env });
const upgrade = (version) => part(`upgrade-${version}`, 4, "upgrade", [version]);

/** The part that runs a `*.full.test.ts` file. */
function partOf(path) {
  if (path === "test/mutations/first-seeds.full.test.ts") return "mutations";
  if (path.endsWith("/mixed.full.test.ts")) return "mixed-model";
  if (path.startsWith("test/system/wine/")) return "wine";
  if (!/^(src|test\/features)\/tdx\//.test(path)) return "models";
  if (/\/boot[^/]*$/.test(path)) return "tdx-boot";
  return /\/samples\.ts"|MOSAIK_TDX_SAMPLES/.test(readFileSync(join(ROOT, path), "utf8")) ? "tdx-samples" : "tdx";
}

const FULL_TESTS = filesOfTier("full").map((path) => relative(ROOT, path).replaceAll("\\", "/"));
const fullTests = (name, minutes) =>
  part(
    name,
    minutes,
    "test",
    FULL_TESTS.filter((path) => partOf(path) === name),
  );

/** The searches come last, so that they can make up for time that other parts have lost. */
function fullParts(seed) {
  const search = (name, minutes, args = [`--story=${name}`]) => ({
    ...part(`seeds-${name}`, minutes, "sim", [`--seed=${seed}`, ...args]),
    isSearch: true,
  });
  return [
    part("scenarios", 7, "test", ["--all", "--long", "--seeded"], { MOSAIK_TEST_SEED: String(seed) }),
    part("mutations", 5, "sim", ["--mutations"]),
    fullTests("models", 3),
    fullTests("mixed-model", 1),
    fullTests("tdx", 0.5),
    { ...fullTests("tdx-samples", 0.5), needs: "MOSAIK_TDX_SAMPLES" },
    part("fuzz", 2, "fuzz", [`--seed=${seed}`]),
    part("torture", 3, "torture", ["--minutes=2", `--seed=${seed}`]),
    part("torture-jobs", 2, "torture", ["--jobs=100000", `--seed=${seed}`]),
    upgrade(RELEASES.at(-1)),
    search("whole", 5, []),
    search("mixed", 1.5),
    search("gateway", 1.5),
    ...["sqlite", "sqlite-mixed", "fleet", "fleet-mixed"].map((story) => search(story, 0.5)),
    ...["jobs", "access", "streams", "hostile", "services"].map((story) => search(story, 1)),
  ];
}

function releaseParts(seed) {
  return [
    part("package-nodes", 10, "test:package", ["Node"]),
    part("package-managers", 8, "test:package", ["from git", "from the pack"]),
    part("package-projects", 3, "test:package", ["TypeScript", "Jest", "Vitest"]),
    part("package-runtimes", 2, "test:package", ["runtime"]),
    part("frameworks", 4, "test:package", ["frameworks"]),
    part("recipes", 3, "test:package", ["recipes"]),
    part("pm2", 13, "test:package", ["pm2"]),
    part("keyv", 2, "test:package", ["Keyv"]),
    fullTests("tdx-boot", 3),
    part("namespaces", 11, "test:namespaces", []),
    fullTests("wine", 3),
    ...RELEASES.slice(0, -1).map(upgrade),
    part("mutation-search", 45, "sim", ["--mutations", `--seed=${seed}`]),
    part("drill", 12, "drill", []),
    part("deploys", 18, "deploys", []),
    part("abuse", 5, "abuse", []),
    part("soak-groups", 2, "soak", []),
    part("soak-streams", 2, "soak", ["--streams"]),
  ];
}

/** @param seed - the first seed of every part that takes one */
export const partsOf = (tier, seed) => ({ full: fullParts, release: releaseParts })[tier](seed);

/** The date in UTC as YYMMDD, followed by 0001. */
export const seedOfDay = (date) => Number(`${date.toISOString().slice(2, 10).replaceAll("-", "")}0001`);

/** The time budget of the first of the parts that remain: its planned minutes, or its share of the time that is left if that is less. */
export function searchMinutes(waiting, elapsedMinutes) {
  const share = Math.min(1, (FULL_MINUTES - elapsedMinutes) / minutesOf(waiting));
  return Math.max(SEARCH_MINUTES_MIN, Math.floor(10 * share * waiting[0].minutes) / 10);
}

/**
 * @param only - names of parts. `seeds` also selects `seeds-whole` and `seeds-access`
 * @param shard - `I/N`: the Ith of N shards of about equal length, counted from 1
 */
export function selectParts(all, { only, shard }) {
  const matches = ({ name }, wanted) => name === wanted || name.startsWith(`${wanted}-`);
  const unknown = only?.find((wanted) => !all.some((one) => matches(one, wanted)));
  if (unknown !== undefined)
    throw new Error(`there is no part "${unknown}"; there are: ${all.map(({ name }) => name).join(", ")}`);
  const parts = all.filter((one) => only?.some((wanted) => matches(one, wanted)) ?? true);
  if (shard === undefined) return parts;
  const [number, count] = (/^(\d+)\/(\d+)$/.exec(shard) ?? []).slice(1).map(Number);
  if (!(number >= 1 && number <= count)) throw new Error(`--shard must be I/N with I from 1 to N, got "${shard}"`);
  // The longest remaining part always goes to the shard that has the least work so far.
  const shards = Array.from({ length: Math.min(count, parts.length) }, () => []);
  for (const one of parts.toSorted((a, b) => b.minutes - a.minutes))
    shards.reduce((least, other) => (minutesOf(other) < minutesOf(least) ? other : least)).push(one);
  return parts.filter((one) => shards[number - 1]?.includes(one));
}

export const minutesOf = (parts) => parts.reduce((sum, { minutes }) => sum + minutes, 0);
