import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { transformSync } from "esbuild";

const SOURCES = fileURLToPath(new URL("../src", import.meta.url));
/** Inside the checkout, so that Node finds the dependencies in a parent folder. */
const FOLDER = fileURLToPath(new URL("../node_modules/.cache/mosaik-bench/unbundled", import.meta.url));
/** The name of another source in an import. */
const IMPORTED = /(?<=(?:from|import|import\()\s*"\.{1,2}\/[^"]*)\.ts(?=")/g;

/** Writes each source file as a separate module, as if the package had no bundler. @returns the folder */
export function writeUnbundled(): string {
  rmSync(FOLDER, { recursive: true, force: true });
  const files = readdirSync(SOURCES, { recursive: true, encoding: "utf8" });
  for (const file of files.filter((name) => name.endsWith(".ts") && !name.endsWith(".test.ts"))) {
    const { code } = transformSync(readFileSync(join(SOURCES, file), "utf8"), { loader: "ts", target: "node20" });
    const path = join(FOLDER, file.replace(/\.ts$/, ".js"));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, code.replace(IMPORTED, ".js"));
  }
  writeFileSync(join(FOLDER, "package.json"), '{ "type": "module" }\n');
  return FOLDER;
}
