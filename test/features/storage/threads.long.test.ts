import { deepEqual } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, it } from "node:test";
import { build } from "esbuild";
import { Children, endOf, spawnNode } from "../../support/children.ts";

const root = mkdtempSync(join(tmpdir(), "mosaik-threads-"));
const children = new Children();
after(async () => {
  await children.killAll();
  rmSync(root, { recursive: true, force: true });
});

const bundle = join(root, "bundle.mjs");
const entryPoints = [join(import.meta.dirname, "thread-process.ts")];
const preload = join(root, "preload.cjs");
const inWorker = join(root, "in-worker.cjs");
writeFileSync(preload, 'require("node:fs").writeSync(1, "preloaded\\n");');
writeFileSync(
  inWorker,
  `new (require("node:worker_threads").Worker)(${JSON.stringify(bundle)}, { argv: process.argv.slice(2) });`,
);
let built: Promise<unknown> | undefined;

for (const [where, args, env, preloads] of [
  ["with preloads, which its threads do not run", ["--require", preload, bundle], {}, "preloaded\n"],
  ["with `NODE_OPTIONS`", [bundle], { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` }, "preloaded\n"],
  ["in a worker thread", [inWorker], {}, ""],
] as const) {
  it(`a minified bundle writes while the pool is blocked, and exits after its last write: ${where}`, async () => {
    built ??= build({ entryPoints, outfile: bundle, bundle: true, minify: true, format: "esm", platform: "node" });
    await built;
    const folder = mkdtempSync(join(root, "data-"));
    const pipe = `${folder}.pipe`;
    execFileSync("mkfifo", [pipe]);
    const child = children.add(spawnNode([...args, folder, pipe], { ...process.env, ...env, UV_THREADPOOL_SIZE: "1" }));
    const { exitCode, stdout } = await endOf(child);
    deepEqual({ exitCode, stdout }, { exitCode: 0, stdout: `${preloads}stored 2\n` });
  });
}
