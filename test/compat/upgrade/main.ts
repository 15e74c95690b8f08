/**
 * Runs a rolling upgrade from a release to the current source and rolls it back, on real processes under load. `access` instead changes rules and
 * secrets while one member still runs the release. See docs/operating/upgrade.md.
 *
 *     npm run test:upgrade -- [VERSION|FOLDER] [--seconds N] [--only disk|memory|access]
 *
 * VERSION, by default the latest release, is built from the git history and cached. FOLDER is a checkout that has been built. `MOSAIK_BUILT` names
 * an existing build of the current source.
 *
 * Exit codes: 0 nothing was lost or rejected; 1 something was; 2 wrong usage, or the release is not available; 3 the build failed.
 */
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { buildOf, latestVersion, MissingRelease, ROOT } from "../builds/releases.ts";
import { rollThereAndBack } from "./rolling.ts";
import { rotateUnderLoad } from "./rotation.ts";

const USAGE = "usage: npm run test:upgrade -- [VERSION|FOLDER] [--seconds N] [--only disk|memory|access]";
const SCENARIOS = ["disk", "memory", "access"];

async function options() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { seconds: { type: "string", default: "5" }, only: { type: "string" } },
  });
  const [from = latestVersion(), ...more] = positionals;
  if (more.length > 0) throw new TypeError("name at most one version or folder to upgrade from");
  const serveMs = Number(values.seconds) * 1_000;
  if (!(serveMs > 0)) throw new TypeError(`--seconds must be greater than 0, got ${values.seconds}`);
  const scenarios = SCENARIOS.filter((name) => values.only === undefined || name === values.only);
  if (scenarios.length === 0) throw new TypeError(`--only must be one of ${SCENARIOS.join(", ")}, got ${values.only}`);
  const built = process.env["MOSAIK_BUILT"];
  if (built !== undefined && !existsSync(join(built, "index.js"))) {
    throw new TypeError(`MOSAIK_BUILT must name the output of \`npm run build\`, but ${built} has no index.js`);
  }
  const folder = /^\d+(\.\d+)+$/.test(from) ? await buildOf(from) : resolve(from);
  const former = join(folder, "dist", "index.js");
  if (!existsSync(former)) throw new TypeError(`${folder} has no built package: run \`npm run build\` there`);
  return { former, built, serveMs, scenarios };
}

/** Puts the current build into a temporary package, so that concurrent runs do not share dist/. Returns undefined if the build fails. */
function currentBuild(built: string | undefined): string | undefined {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-build-"));
  process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module" }));
  const dist = join(folder, "dist");
  const build = [join(ROOT, "scripts", "build.mjs"), "--out", dist];
  if (built !== undefined) cpSync(built, dist, { recursive: true });
  else if (spawnSync(process.execPath, build, { stdio: ["ignore", 2, 2] }).status !== 0) return undefined;
  return join(dist, "index.js");
}

async function run(): Promise<number> {
  let wanted: Awaited<ReturnType<typeof options>>;
  try {
    wanted = await options();
  } catch (error) {
    console.error((error as Error).message);
    if (error instanceof TypeError) console.error(USAGE);
    return error instanceof TypeError || error instanceof MissingRelease ? 2 : 3;
  }
  const next = currentBuild(wanted.built);
  if (next === undefined) return 3;
  let isRight = true;
  for (const name of wanted.scenarios) {
    const tell = (what: string): void => console.log(`${name}: ${what}`);
    try {
      const { commands, values, problems } = await (name === "access" ? rotateUnderLoad : rollThereAndBack)({
        ...wanted,
        next,
        isDurable: name === "disk",
        tell,
      });
      for (const problem of problems) console.error(`${name}: ${problem}`);
      tell(`${commands} commands were acknowledged, ${values} values sent; ${problems.length} problems`);
      isRight &&= problems.length === 0;
    } catch (cause) {
      console.error(`${name}: ${(cause as Error).message}`);
      isRight = false;
    }
  }
  return isRight ? 0 : 1;
}

process.exit(await run());
