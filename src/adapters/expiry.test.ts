import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { expiringAt } from "./expiry.ts";

test("a store sends the time that is left, so the clock of its node does not matter", (t) => {
  t.mock.method(Date, "now", () => 5_000);
  deepEqual(expiringAt(15_000, 100), { ttlMs: 10_000, timeoutMs: 100 });
  deepEqual(expiringAt(5_000, 100), { expiresAt: new Date(0), timeoutMs: 100 });
});
