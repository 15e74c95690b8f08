// What a user has in hand: the package, the example files and the manual, of this checkout or of a release.
import { equal } from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { commitOf, releases } from "../../compat/builds/releases.ts";
import { pack } from "../../compat/package/pack.ts";
import { run } from "../../compat/package/run.ts";
import { ROOT } from "../../support/root.ts";
import { cached } from "./images.ts";

export const lastRelease = (): string =>
  [...releases().keys()].sort((a, b) => a.localeCompare(b, "en", { numeric: true })).at(-1) as string;

/**
 * Fills `project` as the manual says, with `node_modules/mosaik`, the bundle `main.mjs` and a `secret`. It also gets `examples/` and `docs/`.
 *
 * @param version - a release. The default is this checkout
 */
export async function writeProject(project: string, version?: string): Promise<void> {
  const source = version === undefined ? ROOT : await builtRelease(version);
  const modules = join(project, "node_modules");
  mkdirSync(join(modules, ".bin"), { recursive: true });
  if (version === undefined) {
    rmSync((await pack(modules)).path);
    renameSync(join(modules, "package"), join(modules, "mosaik"));
  } else
    for (const name of ["package.json", "dist"])
      cpSync(join(source, name), join(modules, "mosaik", name), { recursive: true });
  for (const name of ["examples", "docs"]) cpSync(join(source, name), join(project, name), { recursive: true });
  writeFileSync(join(project, "package.json"), "{}");
  symlinkSync("../mosaik/dist/cli.js", join(modules, ".bin", "mosaik"));
  symlinkSync(join(ROOT, "node_modules", ".bin", "esbuild"), join(modules, ".bin", "esbuild"));
  const bundle = commandsOf(project, "operating/deploy.md", "npx esbuild");
  await run(project, "bash", ["-ec", `${bundle}\nnpx --no -- mosaik secret > secret`]);
}

/** The shell block of a page in the project's `docs/` that contains `text`. */
export function commandsOf(project: string, page: string, text: string): string {
  const content = readFileSync(join(project, "docs", page), "utf8");
  const blocks = [...content.matchAll(/^( *)```sh\n(.*?)^\1```/gms)]
    .map(([, indent, block = ""]) => block.replace(new RegExp(`^${indent}`, "gm"), ""))
    .filter((block) => block.includes(text));
  equal(blocks.length, 1, `${page} has ${blocks.length} shell blocks with \`${text}\``);
  return blocks[0] as string;
}

/** A release is built by its own script, because its CLI is needed too. */
function builtRelease(version: string): Promise<string> {
  const script = `git archive ${commitOf(version)} | tar -x; node scripts/build.mjs --no-check; rm -rf node_modules`;
  return cached(`mosaik-${version}`, script, { GIT_DIR: join(ROOT, ".git") });
}
