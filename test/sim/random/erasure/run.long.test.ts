import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { runErasure } from "./run.ts";

test("a run finds no removed value after `compact()`, and one seed gives one history", async () => {
  const first = await runErasure(2);
  equal(first.verdict, "ok", first.reason);
  ok(first.operations.ok > 10);
  equal((await runErasure(2)).traceHash, first.traceHash);
});
