import { ok } from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";

test("memory is reported as short before the heap overflows, but not while most of it is free", async () => {
  const program = `
    import { realEnv } from ${JSON.stringify(new URL("./real-env.ts", import.meta.url).href)};
    const kept = [];
    while (!realEnv().isMemoryShort()) kept.push(new Array(2 ** 17).fill(0.5));
    process.stdout.write(String(kept.length));`;
  const options = ["--max-old-space-size=200", "--import=tsx", "--input-type=module", "--eval", program];
  const { stdout: mebibytes } = await promisify(execFile)(process.execPath, options);
  ok(Number(mebibytes) > 20 && Number(mebibytes) < 170, mebibytes);
});
