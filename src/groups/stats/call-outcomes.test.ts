import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { CallOutcomes } from "./call-outcomes.ts";

test("a flood of weak queries is counted in full, without a clock reading for each", () => {
  let [nowUs, readings] = [0, 0];
  const outcomes = new CallOutcomes(() => {
    readings++;
    return nowUs;
  });
  for (let left = 50_000; left > 0; left--) outcomes.onWeakQuery(0);
  equal(readings, 10_000);
  nowUs = 7_000_000;
  outcomes.onWeakQuery(5_000_000);
  deepEqual(outcomes.recent, { count: 50_001, slowestMs: 2_000, failures: new Map() });
  nowUs = 60_000_000;
  deepEqual([outcomes.recent.count, outcomes.count], [1, 50_001]);
});
