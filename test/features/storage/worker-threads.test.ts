import { deepEqual } from "node:assert/strict";
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { endOf, kill, spawnProgram } from "../../support/children.ts";
import { program } from "../../support/program.ts";

// In a child process, because libuv aborts if one of its own descriptors gets closed.
test("a node whose worker thread is closed or terminated loses no write, and harms no file of its host", async (t) => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "mosaik-worker-")));
  const { path } = program("test/features/storage/worker-node.ts");
  const child = spawnProgram("test/features/storage/worker-host.ts", [folder, path]);
  t.after(async () => {
    await kill(child);
    rmSync(folder, { recursive: true, force: true });
  });
  const { exitCode, stdout } = await endOf(child);
  deepEqual(exitCode, 0);
  deepEqual(JSON.parse(stdout), { lostWrites: [], damagedFiles: [], leakedFiles: [] });
});
