import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";
// @ts-expect-error: a plain script has no types
import { stagePackage } from "../../../scripts/pack.mjs";
import { ROOT } from "../../support/root.ts";
import { run } from "./run.ts";

export interface Pack {
  /** The `.tgz` that a registry would serve. */
  readonly path: string;
  /** Relative to the package. */
  readonly files: readonly string[];
}

/**
 * Builds into a separate folder instead of the checkout's dist/, and packs. `MOSAIK_BUILT` names a folder with an existing build.
 *
 * @param folder - an empty one, which keeps the package unpacked in `package/`
 */
export async function pack(folder: string): Promise<Pack> {
  const unpacked = join(folder, "package");
  mkdirSync(unpacked);
  stagePackage(unpacked);
  const built = process.env["MOSAIK_BUILT"];
  if (built === undefined)
    await run(ROOT, process.execPath, ["scripts/build.mjs", "--no-check", "--out", join(unpacked, "dist")]);
  else cpSync(built, join(unpacked, "dist"), { recursive: true });
  const { stdout } = await run(folder, "npm", ["pack", "./package", "--json"]);
  const [packed] = JSON.parse(stdout) as [{ filename: string; files: readonly { path: string }[] }];
  return { path: join(folder, packed.filename), files: packed.files.map(({ path }) => path).sort() };
}
