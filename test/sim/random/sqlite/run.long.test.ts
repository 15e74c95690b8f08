import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../../src/env/index.ts";
import { FILE_FAULTS, OPERATOR_FAULTS, WORLD_FAULTS } from "../../../../src/sim/fault-counter.ts";
import { drawSqlitePlan } from "./plan.ts";
import { runSqlite } from "./run.ts";

test("a database keeps its promises under faults, and one seed gives one history", async () => {
  let trace = "";
  const first = await runSqlite(1, {
    onTrace: (text) => {
      trace += text;
    },
  });
  equal(first.verdict, "ok", first.reason);
  ok(first.operations.ok > 100);
  for (const extra of ["a large write", "an altered column"]) ok(trace.includes(`has committed ${extra}`), extra);
  ok(/[1-9]\d* orders joined a group commit/.test(trace), "no orders have committed together");
  equal((await runSqlite(1)).traceHash, first.traceHash);
});

test("a run notices that flipped bits have made a member repair its file", async () => {
  const plan = { isDurable: true, faults: ["file-flip"], tuning: { snapshotEveryEntries: 8 } } as const;
  const { verdict, reason, faults } = await runSqlite(2, { plan });
  equal(verdict, "ok", reason);
  ok(faults["file-repair"]);
});

test("all kinds of faults come in some run of a database", () => {
  const planned = new Set(
    Array.from({ length: 200 }, (_, seed) => drawSqlitePlan(new SeededRandom(seed)).faults).flat(),
  );
  for (const kind of [...WORLD_FAULTS, ...FILE_FAULTS, ...OPERATOR_FAULTS, "disk-full", "lost-disk"] as const)
    ok(planned.has(kind), kind);
});
