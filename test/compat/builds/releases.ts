// Gets the code of a released version from the git history.
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Plugin } from "esbuild";

export const ROOT = join(import.meta.dirname, "..", "..", "..");
const TABLE = "docs/internals/compatibility.md";
const SQLITE_ENTRY = `
  export * from "./src/sqlite/index.ts";
  export { sqliteModule } from "./src/sqlite/member/load-sqlite.ts";
`;
const CACHE = join(ROOT, "node_modules", ".cache", "mosaik-releases");

/** The version was never released, or this clone does not have its commit. */
export class MissingRelease extends Error {}

/** Returns the commit of each version, from the table rows that start with a version and have a commit in another column. */
export function releasesIn(markdown: string): ReadonlyMap<string, string> {
  const releases = new Map<string, string>();
  for (const line of markdown.split("\n")) {
    const [, version = "", ...cells] = line.split("|").map((cell) => cell.replace(/[`*\s]/g, ""));
    const commit = cells.find((cell) => /^[0-9a-f]{7,40}$/.test(cell));
    if (/^\d+\.\d+\.\d+$/.test(version) && commit !== undefined) releases.set(version, commit);
  }
  return releases;
}

export function releases(): ReadonlyMap<string, string> {
  return releasesIn(readFileSync(join(ROOT, TABLE), "utf8"));
}

/** The only release that has to serve next to today's code. */
export function latestVersion(): string {
  return [...releases().keys()].at(-1) as string;
}

/** @throws MissingRelease */
export function commitOf(version: string): string {
  const all = releases();
  const commit = all.get(version);
  if (commit !== undefined) return commit;
  throw new MissingRelease(`unknown version ${version}; ${TABLE} lists these releases: ${[...all.keys()].join(", ")}`);
}

/**
 * Unpacks the source of a release into a temporary folder, which exists while `use` runs. The folder shares this checkout's `node_modules`, so do
 * not run the release's npm scripts there: they would reinstall it.
 *
 * @throws MissingRelease
 */
export async function withSource<T>(version: string, use: (folder: string) => Promise<T>): Promise<T> {
  const commit = commitOf(version);
  if (spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT }).status !== 0) {
    const fix = "use a full git clone, or run `git fetch --unshallow` in a shallow one";
    throw new MissingRelease(`the git history does not have version ${version} (commit ${commit}); ${fix}`);
  }
  const folder = mkdtempSync(join(tmpdir(), "mosaik-release-"));
  try {
    execFileSync("git", ["archive", "--output", join(folder, "source.tar"), commit], { cwd: ROOT });
    execFileSync("tar", ["-xf", "source.tar"], { cwd: folder });
    symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"), "junction");
    return await use(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * Returns a folder with `dist/index.js` of a release, and from 0.5.0 on with `dist/sqlite.js`, and builds it on first use. It bundles with esbuild,
 * because the release's own build script would have to download the tools of its time.
 *
 * @param entry - the source of the main file, for a test that needs internal modules
 * @throws MissingRelease
 */
export async function buildOf(version: string, entry = 'export * from "./src/index.ts";'): Promise<string> {
  const cached = join(
    CACHE,
    `${version}-${commitOf(version)}-${createHash("sha256").update(entry).digest("hex").slice(0, 8)}`,
  );
  if (existsSync(cached)) return cached;
  const { build } = await import("esbuild");
  return withSource(version, async (source) => {
    mkdirSync(CACHE, { recursive: true });
    // The build gets its final name only when it is complete, so an interrupted run leaves no broken cache entry.
    const partial = mkdtempSync(`${cached}.part-`);
    try {
      writeFileSync(join(partial, "package.json"), JSON.stringify({ type: "module" }));
      writeFileSync(join(source, "index.ts"), entry);
      const hasSqlite = existsSync(join(source, "src", "sqlite"));
      if (hasSqlite) writeFileSync(join(source, "sqlite.ts"), SQLITE_ENTRY);
      await build({
        entryPoints: hasSqlite ? ["index.ts", "sqlite.ts"] : ["index.ts"],
        plugins: hasSqlite ? [await sqliteEmbedderOf(source)] : [],
        // `dns-packet` is CommonJS, and requires a module of Node.
        banner: { js: "const require = process.getBuiltinModule;" },
        ...{ absWorkingDir: source, outdir: join(partial, "dist") },
        ...{ bundle: true, splitting: true, format: "esm", platform: "node", target: "node20" },
      });
      if (!existsSync(cached)) renameSync(partial, cached);
      return cached;
    } finally {
      rmSync(partial, { recursive: true, force: true });
    }
  });
}

/** Embeds SQLite and the release's own thread program, as its package does, because its source is deleted after the build. */
async function sqliteEmbedderOf(source: string): Promise<Plugin> {
  const { embedSqlite } = await import(pathToFileURL(join(source, "scripts", "build-sqlite.mjs")).href);
  return {
    name: "sqlite",
    setup: (build) =>
      build.onLoad({ filter: /embedded\.ts$/ }, async ({ path }) => {
        const contents: string | null = await embedSqlite(path);
        return contents === null ? undefined : { contents };
      }),
  };
}
