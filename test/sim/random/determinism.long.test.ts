import { deepEqual, equal, notEqual } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { FaultKind } from "../../../src/sim/fault-counter.ts";
import { program } from "../../support/program.ts";
import { runNodes } from "./nodes/run.ts";

const { options: OPTIONS, path: MAIN } = program("test/sim/random/main.ts");
const SEEDS = [1, 2];

/** Runs the command in its own process. Returns its lines of JSON and its exit code. */
function sim(args: readonly string[], options: { cwd?: string; env?: Record<string, string> } = {}) {
  const { stdout, status } = spawnSync(process.execPath, [...OPTIONS, MAIN, ...args], {
    encoding: "utf8",
    cwd: options.cwd,
    env: { ...process.env, ...options.env },
  });
  const lines = stdout
    .trim()
    .split("\n")
    .filter((line) => line.startsWith("{"));
  return { lines: lines.map((line) => JSON.parse(line)), status };
}

test("one seed gives one hash, whatever ran before it or runs beside it", async () => {
  const inOrder: string[] = [];
  for (const seed of SEEDS) inOrder.push((await runNodes(seed)).traceHash);
  equal(new Set(inOrder).size, SEEDS.length);
  // Now each run begins after other runs, and that of the first seed after all others.
  const interleaved = await Promise.all(SEEDS.toReversed().map((seed) => runNodes(seed)));
  deepEqual(interleaved.map(({ traceHash }) => traceHash).reverse(), inOrder);
});

test("one seed gives one hash in a batch, and alone in another folder, locale and time zone, and the hash is that of the trace's file", () => {
  const folder = mkdtempSync(join(tmpdir(), "mosaik-sim-"));
  try {
    const file = join(folder, "trace");
    const env = { TZ: "Pacific/Chatham", LANG: "tr_TR.UTF-8", LC_ALL: "tr_TR.UTF-8" };
    const there = sim(["--seed", "2", "--json", "--trace", file], { cwd: folder, env });
    const batch = sim(["--seed", "1", "--seeds", "2", "--json"]);
    const [first, here] = batch.lines;
    equal(here.verdict, "ok", here.reason);
    equal(there.lines[0].traceHash, here.traceHash);
    notEqual(first.traceHash, here.traceHash);
    equal(createHash("sha256").update(readFileSync(file)).digest("hex"), here.traceHash);
    equal(batch.status, 0);
    const { type, seed, story, faults, operations, virtualMs } = here;
    deepEqual({ type, seed, story }, { type: "run", seed: 2, story: null });
    for (const [kind, effects] of Object.entries(faults)) equal((effects as number) > 0, true, `${kind} had no effect`);
    for (const kind of ["cut", "crash", "restart"] satisfies FaultKind[]) equal(faults[kind] > 0, true, kind);
    equal(operations.ok >= 200 && virtualMs >= 20_000, true);
    deepEqual(Object.keys(batch.lines.at(-1)), ["type", "runs", "failed", "wallMs"]);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

test("a wrong flag, a wrong number and an unknown story are wrong usage", () => {
  for (const args of [
    ["--sed", "1"],
    ["--seed", "x"],
    ["--seeds", "0"],
    ["--story", "nobody told"],
  ]) {
    equal(sim(args).status, 2, args.join(" "));
  }
});
