// Runs the test that comes with examples/reminders, and checks that it fails without what the SQLite guide asks for.
import "../../../examples/reminders/test.ts";
import { match, notEqual } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { build } from "esbuild";
import { COMPILED_LIBRARY } from "../../support/library.ts";
import { ROOT } from "../../support/root.ts";

test("the example's test fails if the handler does not check the row", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-reminders-"));
  t.after(() => rmSync(folder, { recursive: true }));
  cpSync(join(ROOT, "examples/reminders"), folder, { recursive: true });
  const bookings = join(folder, "bookings.ts");
  writeFileSync(bookings, readFileSync(bookings, "utf8").replace("if (rows.length > 0) ", ""));
  const [entryPoints, outfile] = [[join(folder, "test.ts")], join(folder, "test.mjs")];
  await build({ entryPoints, outfile, bundle: true, platform: "node", format: "esm", plugins: [COMPILED_LIBRARY] });
  const options = { env: {}, encoding: "utf8", timeout: 120_000 } as const;
  const { status, stdout } = spawnSync(process.execPath, ["--test-reporter=tap", outfile], options);
  notEqual(status, 0);
  match(stdout, /\+ +'bob'/);
});
