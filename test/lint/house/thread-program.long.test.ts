// The program of the disk threads is a string in the source, so the ordinary checks do not see it.
import { deepEqual, equal, match } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { THREAD_PROGRAM } from "../../../src/storage/file/thread-program.ts";
import { ROOT } from "../../support/root.ts";
import { createProgram, diagnose } from "./compiler.ts";

const BROKEN = `${THREAD_PROGRAM}\nconst unused = fs.fdatasyncSync("file");`;

test("the program of the disk threads passes the type checker", () => {
  // JavaScript has no short way to assert the type of a caught error.
  const options = { allowJs: true, checkJs: true, useUnknownInCatchVariables: false };
  const program = createProgram([], { "thread.cjs": THREAD_PROGRAM, "broken.cjs": BROKEN }, options);
  deepEqual(diagnose(program, ["thread.cjs"]), []);
  match(diagnose(program, ["broken.cjs"]).join(), /'string' is not assignable/);
});

test("the program of the disk threads passes the linter", (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "mosaik-thread-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  const lint = (text: string) => {
    writeFileSync(join(cwd, "thread.cjs"), text);
    const args = [join(ROOT, "node_modules/@biomejs/biome/bin/biome"), "lint", "--error-on-warnings", "thread.cjs"];
    return spawnSync(process.execPath, args, { cwd, encoding: "utf8" });
  };
  const { status, stderr } = lint(THREAD_PROGRAM);
  equal(status, 0, stderr);
  match(lint(BROKEN).stderr, /noUnusedVariables/);
});
