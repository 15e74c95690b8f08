// The parts of `npm run test:full`, and how `--only` and `--shard` choose among them.
import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { ROOT } from "./ensure-dependencies.mjs";
import { filesOfTier } from "./test-files.mjs";

const RELEASES = readdirSync(join(ROOT, "test", "released")).filter((name) => /^\d+\.\d+\.\d+$/.test(name));

/**
 * @param minutes - an estimate for two slow cores, used to balance the shards
 * @param script - its name in package.json
 */
const part = (name, minutes, script, args, env = {}) => ({ name, minutes, script, args, env });
const seeds = (name, minutes, ...args) => part(`seeds-${name}`, minutes, "sim", args);

/** The part that runs a `*.full.test.ts` file. */
function partOf(path) {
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

export const PARTS = [
  part("quick", 12, "test", ["--isolate"], { MOSAIK_TEST_SEEDS: "3" }),
  part("long", 15, "test", ["--long"], { MOSAIK_TEST_SEEDS: "5" }),
  fullTests("models", 2),
  fullTests("tdx", 1),
  { ...fullTests("tdx-samples", 1), needs: "MOSAIK_TDX_SAMPLES" },
  part("mutations", 14, "sim", ["--mutations"]),
  seeds("1", 13, "--seed=101", "--seeds=100"),
  seeds("2", 13, "--seed=201", "--seeds=100"),
  seeds("access", 3, "--story=access", "--seeds=100"),
  seeds("streams", 4, "--story=streams", "--seeds=100"),
  seeds("hostile", 3, "--story=hostile", "--seeds=50"),
  seeds("services", 3, "--story=services", "--seeds=300"),
  seeds("gateway", 5, "--story=gateway", "--seeds=100"),
  seeds("jobs", 5, "--story=jobs", "--seeds=200"),
  fullTests("mixed-model", 1),
  part("mixed-seeds", 4, "sim", ["--story=mixed", "--seeds=100"]),
  part("package-nodes", 10, "test:package", ["Node"]),
  part("package-managers", 8, "test:package", ["from git", "from the pack"]),
  part("package-projects", 3, "test:package", ["TypeScript", "Jest", "Vitest"]),
  part("package-runtimes", 2, "test:package", ["runtime"]),
  part("frameworks", 4, "test:package", ["frameworks"]),
  part("recipes", 3, "test:package", ["recipes"]),
  part("pm2", 13, "test:package", ["pm2"]),
  part("keyv", 2, "test:package", ["Keyv"]),
  part("fuzz", 3, "fuzz", []),
  part("torture", 4, "torture", ["--minutes", "3"]),
  part("torture-jobs", 3, "torture", ["--jobs", "100000"]),
  fullTests("tdx-boot", 3),
  part("namespaces", 11, "test:namespaces", []),
  fullTests("wine", 3),
  ...RELEASES.map((version) => part(`upgrade-${version}`, 4, "upgrade", [version])),
];

/**
 * @param only - names of parts. `seeds` also selects `seeds-1` and `seeds-access`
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
  return shards[number - 1] ?? [];
}

export const minutesOf = (parts) => parts.reduce((sum, { minutes }) => sum + minutes, 0);
