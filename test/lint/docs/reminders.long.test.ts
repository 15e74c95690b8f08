// The reminders of the SQLite guide pass the test that the guide shows, and it fails without what the guide asks for.
import { equal, match, notEqual } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { build } from "esbuild";
import { COMPILED_LIBRARY } from "../../support/library.ts";
import { textOf } from "./programs.ts";

const folder = mkdtempSync(join(tmpdir(), "mosaik-reminders-"));
after(() => rmSync(folder, { recursive: true }));

/** Runs the guide's test in a separate process. */
async function runGuide(edit = (code: string) => code): Promise<{ status: number | null; stdout: string }> {
  const blocks = textOf("docs/guides/sqlite.md", "A row and its job").matchAll(/^```\w+\n\/\/ (\S+)\n(.*?)^```$/gms);
  for (const [, name = "", code = ""] of blocks) writeFileSync(join(folder, name), edit(code));
  const [entryPoints, outfile] = [[join(folder, "bookings.test.ts")], join(folder, "test.mjs")];
  await build({ entryPoints, outfile, bundle: true, platform: "node", format: "esm", plugins: [COMPILED_LIBRARY] });
  return spawnSync(process.execPath, ["--test-reporter=tap", outfile], { env: {}, encoding: "utf8", timeout: 120_000 });
}

test("the guide's reminder moves with its booking, and is not sent for a cancelled one", async () => {
  const { status, stdout } = await runGuide();
  equal(status, 0, stdout);
  match(stdout, /^ok 1 - a reminder follows its booking$/m);
});

test("the guide's test fails if the handler does not check the row", async () => {
  const { status, stdout } = await runGuide((code) => code.replace("if (rows.length > 0) ", ""));
  notEqual(status, 0);
  match(stdout, /\+ +'bob'/);
});
