/**
 * What a database needs besides ordinary modules. The build runs these functions and replaces this module with their
 * results, so the package reads no file and survives every bundler (scripts/build-sqlite.mjs). The code below runs only
 * in this repository.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

const require = createRequire(import.meta.url);
let program: string | undefined;

/** SQLite's official WebAssembly build. */
export function wasmBytes(): Uint8Array {
  return readFileSync(require.resolve("@sqlite.org/sqlite-wasm/sqlite3.wasm"));
}

/** The program of a database's thread, as one CommonJS script. */
export function threadProgram(): string {
  program ??= require("esbuild").buildSync({
    absWorkingDir: fileURLToPath(new URL("../../..", import.meta.url)),
    entryPoints: ["src/sqlite-thread/index.ts"],
    bundle: true,
    write: false,
    platform: "node",
    format: "cjs",
    target: "node20",
    // Names stay and lines are short, so that a stack can be read.
    minifyWhitespace: true,
    lineLimit: 120,
    logLevel: "error",
  }).outputFiles[0].text;
  return program as string;
}
