import { equal, ok } from "node:assert/strict";
import { execFile } from "node:child_process";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import { memoryLimitBytes } from "./memory-limits.ts";

const MIB = 2 ** 20;

/** @param before - code that runs before the first estimate */
async function limitMibWith(flags: readonly string[], NODE_OPTIONS = "", before = ""): Promise<number> {
  const program = `
    import { oldSpaceLimitBytes } from ${JSON.stringify(new URL("./memory-limits.ts", import.meta.url).href)};
    ${before}
    process.stdout.write(String(oldSpaceLimitBytes()));`;
  const options = [...flags, "--import=tsx", "--input-type=module", "--eval", program];
  const { stdout } = await promisify(execFile)(process.execPath, options, { env: { ...process.env, NODE_OPTIONS } });
  return Number(stdout) / MIB;
}

describe("the limit of the heap", { concurrency: true }, () => {
  it("is the stated size, even next to a large semi-space", async () =>
    equal(await limitMibWith(["--max-old-space-size=512"], "--max_old_space_size=99 --max_semi_space_size=128"), 512));

  it("is what a stated semi-space leaves, which V8 rounds up", async () =>
    equal(await limitMibWith(["--max-heap-size=600", "--max-semi-space-size=100"]), 216));

  it("is close to the whole heap in a small container", async () => {
    const limitMib = await limitMibWith(["--max-heap-size=259"]);
    ok(limitMib > 230 && limitMib <= 256, String(limitMib));
  });

  it("ignores flags that are meant for child processes", async () => {
    const before = 'process.env.NODE_OPTIONS = "--max-old-space-size=4000 --max-semi-space-size=256";';
    const limitMib = await limitMibWith(["--max-heap-size=259"], "", before);
    ok(limitMib > 230 && limitMib <= 256, String(limitMib));
  });

  if (process.allowedNodeEnvironmentFlags.has("--max-old-space-size-percentage"))
    it("is the stated percentage of the memory, which overrides a size", async () => {
      const percentage = ((100 * 128.5 * MIB) / memoryLimitBytes()).toFixed(6);
      equal(await limitMibWith(["--max-old-space-size-percentage", percentage, "--max-old-space-size=140"]), 128);
    });
});
