import { ok } from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { endOf, spawnProgram } from "../../support/children.ts";
import { documented, MiB } from "../../support/groups/sizing.ts";

for (const data of [2 * MiB, 9 * MiB]) {
  test(`200 MB of overwrites to ${data / MiB} MiB of data stay within the documented memory and disk space`, async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "mosaik-sizing-"));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    const { stdout } = await endOf(spawnProgram("test/system/e2e/sizing-process.ts", [folder, `${data}`]));
    const { memoryBytes, diskBytes } = JSON.parse(stdout);
    t.diagnostic(stdout);
    ok(memoryBytes <= documented("memory", data), stdout);
    ok(diskBytes <= documented("disk", data), stdout);
  });
}
