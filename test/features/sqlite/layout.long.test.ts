import { deepEqual, throws } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { declarationsOf, deriveLayout } from "../../../scripts/sqlite-layout/layout.ts";
import { Search } from "../../../scripts/sqlite-layout/probe.ts";
import { wasmBytes } from "../../../src/sqlite/member/embedded.ts";
import { sqliteModule } from "../../../src/sqlite/member/load-sqlite.ts";
import { compile } from "../../../src/sqlite/sql/sandbox.ts";
import { ROOT } from "../../support/root.ts";

const layout = deriveLayout(sqliteModule());

test("the constants of internals.ts are those that the script derives from the installed build", () => {
  const source = readFileSync(join(ROOT, "src/sqlite/sql/internals.ts"), "utf8");
  deepEqual(source.match(/(?<=^(export )?)const [A-Z][A-Z\d_]*\b.*/gm), declarationsOf(layout));
});

test("the experiments accept the derived values", () => {
  deepEqual(deriveLayout(sqliteModule(), layout), layout);
});

test("each experiment rejects a value that is off by one word", () => {
  for (const [name, value] of layout) {
    const claims = new Map(layout).set(name, value + 4);
    const message = new RegExp(`^cannot verify that ${name} is ${value + 4}: `);
    throws(() => deriveLayout(sqliteModule(), claims), { message }, name);
  }
});

test("a search fails unless exactly one candidate is left", () => {
  const find = (min: number): number => new Search(new Map()).find("A.b", [0, 4, 8], (keep) => keep((at) => at >= min));
  throws(() => find(4), { message: "cannot derive A.b: several values satisfy its experiment: 4, 8" });
  throws(() => find(12), { message: "cannot derive A.b: no value satisfies its experiment" });
});

test("a build that lacks a function fails with its name, and with what could not be derived", () => {
  const bytes = Buffer.from(wasmBytes());
  bytes.write("X", bytes.indexOf("sqlite3_file_control"));
  throws(() => deriveLayout(compile(bytes)), { message: /for PATH_TO_TREE and TREE: .*sqlite3_file_control/ });
});
