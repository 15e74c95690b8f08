// Loads the code that a run uses, and names it for the cache.
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { buildOf, ROOT } from "../../compat/builds/releases.ts";
import type { Library } from "./run/application.ts";

/** The name of the build that is this checkout. Any other build is a released version. */
export const CHECKOUT = "checkout";

const RUN_FOLDER = join(import.meta.dirname, "run");

/** @throws MissingRelease */
function bundleOf(version: string): Promise<string> {
  return buildOf(version, readFileSync(join(RUN_FOLDER, "library.ts"), "utf8").replaceAll("../../../../", "./"));
}

export async function loadBuild(build: string): Promise<Library> {
  if (build === CHECKOUT) return import("./run/library.ts");
  return import(pathToFileURL(join(await bundleOf(build), "dist", "index.js")).href);
}

/** Returns a name that changes with the code of the build or of the runs. @throws MissingRelease */
export async function fingerprintOf(build: string): Promise<string> {
  const code = build === CHECKOUT ? `${CHECKOUT}-${hashOf(join(ROOT, "src"))}` : basename(await bundleOf(build));
  return join(hashOf(RUN_FOLDER), code);
}

function hashOf(folder: string): string {
  const hash = createHash("sha256");
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" });
  for (const path of paths.filter((one) => /(?<!\.test)\.ts$/.test(one)).sort())
    hash.update(path).update(readFileSync(join(folder, path)));
  return hash.digest("hex").slice(0, 12);
}
