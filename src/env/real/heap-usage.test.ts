import { equal, ok } from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";

test("the heap's usage counts what a collection has kept, and no garbage, against the limit of the flag", async () => {
  const program = `
    import { watchHeap } from ${JSON.stringify(new URL("./heap-usage.ts", import.meta.url).href)};
    const heapUsage = watchHeap(new AbortController().signal);
    async function collect() {
      const { collections } = heapUsage();
      gc();
      while (heapUsage().collections === collections) await new Promise(setImmediate);
      return heapUsage();
    }
    globalThis.kept = Array.from({ length: 150 }, () => new Array(2 ** 17).fill(0.5));
    const full = await collect();
    globalThis.kept = undefined;
    process.stdout.write(JSON.stringify({ full, freed: await collect() }));`;
  const options = ["--max-old-space-size=200", "--expose-gc", "--import=tsx", "--input-type=module", "--eval", program];
  const { stdout } = await promisify(execFile)(process.execPath, options);
  const { full, freed } = JSON.parse(stdout);
  equal(full.limitBytes, 200 * 2 ** 20);
  ok(full.usedBytes > 150 * 2 ** 20 && freed.usedBytes < 50 * 2 ** 20, stdout);
});
