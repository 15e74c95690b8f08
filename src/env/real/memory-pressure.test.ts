import { ok } from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";

// The second flag gives the heap of a container with 512 MiB.
for (const [flag, limitMib] of [
  ["--max-old-space-size=200", 200],
  ["--max-heap-size=259", 256],
] as const)
  test(`with ${flag}, memory is short before the heap overflows, but not while half of it is free`, async () => {
    const program = `
    import { realEnv } from ${JSON.stringify(new URL("./real-env.ts", import.meta.url).href)};
    const kept = [];
    while (!realEnv().isMemoryShort()) kept.push(new Array(2 ** 17).fill(0.5));
    process.stdout.write(String(kept.length));`;
    const options = [flag, "--import=tsx", "--input-type=module", "--eval", program];
    const { stdout: mebibytes } = await promisify(execFile)(process.execPath, options);
    ok(Number(mebibytes) > 0.5 * limitMib && Number(mebibytes) < 0.85 * limitMib, mebibytes);
  });
