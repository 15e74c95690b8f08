/**
 * Upgrades a group from another build to this one and back, one member at a time, on real processes. `access` changes rules and secrets beside a
 * member of that build instead. See docs/operating/upgrade.md.
 *
 *     node scripts/upgrade.mjs FOLDER [--seconds N] [--only disk|memory|access]
 *
 * Exit codes: 0 nothing was lost and no request refused; 1 something was; 2 wrong usage.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { rollThereAndBack } from "./rolling.ts";
import { rotateUnderLoad } from "./rotation.ts";

const USAGE = "usage: node scripts/upgrade.mjs FOLDER [--seconds N] [--only disk|memory|access]";
const PLACES = ["disk", "memory", "access"];

function options() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { seconds: { type: "string", default: "5" }, only: { type: "string" } },
  });
  const [folder, ...more] = positionals;
  if (folder === undefined || more.length > 0) throw new TypeError("which build to come from?");
  const former = resolve(folder, "dist", "index.js");
  if (!existsSync(former))
    throw new TypeError(`${resolve(folder)} holds no built package: run \`npm run build\` there`);
  const serveMs = Number(values.seconds) * 1_000;
  if (!(serveMs > 0)) throw new TypeError("--seconds is more than 0");
  const places = PLACES.filter((place) => values.only === undefined || place === values.only);
  if (places.length === 0) throw new TypeError(`--only is one of ${PLACES.join(", ")}`);
  return { former, serveMs, places };
}

async function run(): Promise<number> {
  let wanted: ReturnType<typeof options>;
  try {
    wanted = options();
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`);
    return 2;
  }
  const next = resolve(join(import.meta.dirname, "..", "..", "dist", "index.js"));
  let isRight = true;
  for (const place of wanted.places) {
    const tell = (what: string): void => console.log(`${place}: ${what}`);
    try {
      const { commands, values, problems } = await (place === "access" ? rotateUnderLoad : rollThereAndBack)({
        ...wanted,
        next,
        isDurable: place === "disk",
        tell,
      });
      for (const problem of problems) console.error(`${place}: ${problem}`);
      tell(`${commands} commands were acknowledged, ${values} values sent; ${problems.length} problems`);
      isRight &&= problems.length === 0;
    } catch (cause) {
      console.error(`${place}: ${(cause as Error).message}`);
      isRight = false;
    }
  }
  return isRight ? 0 : 1;
}

process.exit(await run());
