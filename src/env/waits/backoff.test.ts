import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { type Backoff, backoffMs } from "./backoff.ts";

/** The shortest and the longest delay after each number of failures. */
function ranges(backoff: Backoff, ...failures: number[]): string[] {
  const [lowest, highest] = [{ below: () => 0 }, { below: (bound: number) => bound - 1 }];
  return failures.map((count) => `${backoffMs(count, backoff, lowest)}-${backoffMs(count, backoff, highest)}`);
}

test("the delay doubles up to the maximum, and jitter takes off up to half", () => {
  const expected = ["50-100", "50-100", "100-200", "200-400", "250-500", "250-500"];
  deepEqual(ranges({ firstMs: 100, maxMs: 500 }, 0, 1, 2, 3, 4, 5_000), expected);
});

test("a custom lower bound doubles only as long as the upper bound does", () => {
  deepEqual(ranges({ firstMinMs: 50, firstMs: 250, maxMs: 1_000 }, 1, 3, 9), ["50-250", "200-1000", "200-1000"]);
});

test("a narrow range widens to half of the maximum, but never starts below the first delay", () => {
  deepEqual(ranges({ firstMinMs: 90, firstMs: 100, maxMs: 400 }, 1, 3), ["90-100", "200-400"]);
  deepEqual(ranges({ firstMinMs: 90, firstMs: 100, maxMs: 100 }, 1, 3), ["90-100", "90-100"]);
});

test("without a source of randomness there is no jitter", () => {
  const delays = [1, 2, 3, 4].map((failures) => backoffMs(failures, { firstMs: 100, maxMs: 500 }));
  deepEqual(delays, [100, 200, 400, 500]);
});
