import { equal, ok } from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { program } from "../../support/program.ts";

const run = promisify(execFile);
const BYTES_MAX = 24 * 1024 * 1024;
/** Without a bound, the writer would fill this heap within seconds. */
const HEAP = "--max-old-space-size=128";

test("a process with a full group restarts within its heap", async () => {
  const { options, path } = program("test/features/collections/full-process.ts");
  const dataDir = await mkdtemp(join(tmpdir(), "mosaik-full-"));
  try {
    const sizes: number[] = [];
    for (let start = 0; start < 3; start++) {
      const { stdout } = await run(process.execPath, [HEAP, ...options, path, dataDir, `${BYTES_MAX}`]);
      sizes.push(Number(stdout));
    }
    const [size = 0] = sizes;
    ok(size > 15_000 && size * 1_100 < BYTES_MAX, `${size} entries`);
    for (const later of sizes) equal(later, size);
  } finally {
    await rm(dataDir, { recursive: true, force: true });
  }
});
