import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import type { Raft } from "../../raft/index.ts";
import { applyPins } from "./log-pins.ts";

const MiB = 1024 * 1024;

/** Compacts a log of equal entries that starts after index 100. */
function compact(entryBytes: number, upTo: number, indexes: number[], bytesMax = 64 * MiB): [number, number[]] {
  const entry = { data: { length: entryBytes } };
  const log = { base: { index: 100 }, entry: () => entry } as unknown as Raft;
  const result = applyPins(log, { upTo, pins: indexes.map((index) => ({ index })), bytesMax });
  return [result.upTo, result.exceeded.map(({ index }) => index)];
}

test("pins keep a limited amount of log", () => {
  deepEqual(compact(MiB, 200, [150, 140, 300]), [140, []]);
  deepEqual(compact(MiB, 200, [100]), [200, [100]]);
  deepEqual(compact(MiB, 200, [100, 150]), [150, [100]]);
  deepEqual(compact(MiB, 200, [100, 150], 104 * MiB), [100, []]);
  deepEqual(compact(0, 1_000_000, [100]), [1_000_000, [100]]);
});

test("a pin before the start of the log keeps nothing", () => {
  deepEqual(compact(1, 200, [99]), [200, []]);
});
