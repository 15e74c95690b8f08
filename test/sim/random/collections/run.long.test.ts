import { equal, notEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../../src/env/index.ts";
import { drawCollectionsPlan, FAULTS, LONG_FAULTS } from "./plan.ts";
import { runCollections } from "./run.ts";

test("a run of collections keeps what they promise, and one seed gives one history", async () => {
  const first = await runCollections(1);
  equal(first.verdict, "ok", first.reason);
  ok(first.operations.ok > 100);
  equal((await runCollections(1)).traceHash, first.traceHash);
  notEqual((await runCollections(2)).traceHash, first.traceHash);
});

test("all kinds of faults come in some run", () => {
  const plans = Array.from({ length: 200 }, (_, seed) => drawCollectionsPlan(new SeededRandom(seed)));
  for (const kind of [...FAULTS, ...LONG_FAULTS, "late-join"])
    ok(
      plans.some(({ faults }) => (faults as string[]).includes(kind)),
      kind,
    );
});
