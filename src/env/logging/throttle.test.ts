import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { clockOf } from "../env.ts";
import { Throttle } from "./throttle.ts";

test("each message passes once per interval, with the number of skipped ones", () => {
  let nowMs = 0;
  const throttle = new Throttle(clockOf({ wallMs: () => 0, monotonicUs: () => nowMs * 1_000 }), 100);
  const passAt = (atMs: number, message: string): number | undefined => {
    nowMs = atMs;
    return throttle.pass(message)?.skipped;
  };
  deepEqual([passAt(0, "a"), passAt(1, "a"), passAt(1, "b"), passAt(99, "a")], [0, undefined, 0, undefined]);
  deepEqual([passAt(100, "a"), passAt(100, "b"), passAt(200, "a")], [2, undefined, 0]);
});
