// The scenarios of the client run again on its minified build, because the minifier can break what the source does.
import { equal } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pack } from "../../compat/package/pack.ts";
import { ROOT } from "../../support/root.ts";

const folder = mkdtempSync(join(tmpdir(), "mosaik-minified-"));

before(() => pack(folder));
after(() => rmSync(folder, { recursive: true, force: true }));

for (const area of ["client", "parity"])
  test(`the minified client passes the ${area} scenarios`, () => {
    const { NODE_TEST_CONTEXT: _, ...env } = process.env;
    const { status, stdout, stderr } = spawnSync(process.execPath, ["scripts/test.mjs", `test/features/${area}`], {
      cwd: ROOT,
      env: { ...env, MOSAIK_CLIENT: join(folder, "package", "dist", "client.js") },
      encoding: "utf8",
    });
    equal(status, 0, stdout + stderr);
  });
