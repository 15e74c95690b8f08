import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
// @ts-expect-error: a plain script has no types
import { embedSqlite } from "../../../scripts/build-sqlite.mjs";

const HERE = fileURLToPath(new URL(".", import.meta.url));

/** Puts SQLite and its thread's program into the bundle, as the build does. */
const SQLITE: Plugin = {
  name: "sqlite",
  setup: ({ onLoad }) =>
    onLoad({ filter: /embedded\.ts$/ }, async ({ path }) => {
      const contents = await embedSqlite(path);
      return contents === null ? undefined : { contents };
    }),
};

/**
 * Bundles the programs of members and clients into one plain JavaScript file each, since they start often. The files
 * lie where Node finds the packages that they import.
 *
 * @returns the folder with `member.mjs`, `member-thread.mjs` and `client.mjs`
 */
export async function bundle(): Promise<string> {
  const folder = fileURLToPath(new URL(`../../../node_modules/.cache/mosaik-torture/${process.pid}`, import.meta.url));
  mkdirSync(folder, { recursive: true });
  await build({
    entryPoints: ["member.ts", "member-thread.ts", "client.ts"].map((name) => join(HERE, name)),
    outdir: folder,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    plugins: [SQLITE],
    packages: "external",
    format: "esm",
    target: "node20",
    platform: "node",
    sourcemap: "inline",
    logLevel: "error",
  });
  return folder;
}
