// npx tsx scripts/sqlite-layout/main.ts [FILE.wasm]
//
// Prints the constants of src/sqlite/sql/internals.ts for a build of SQLite, by default the installed one. The binary
// has no symbols, so each value comes from an experiment: it puts SQLite into known states, and exactly one candidate
// must match all of them.
import { readFileSync } from "node:fs";
import { wasmBytes } from "../../src/sqlite/member/embedded.ts";
import { compile } from "../../src/sqlite/sql/sandbox.ts";
import { declarationsOf, deriveLayout } from "./layout.ts";

const [path] = process.argv.slice(2);
try {
  const module = compile(path === undefined ? wasmBytes() : readFileSync(path));
  console.log(declarationsOf(deriveLayout(module)).join("\n"));
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
