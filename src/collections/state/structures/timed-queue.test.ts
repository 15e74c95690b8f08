import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { TimedQueue } from "./timed-queue.ts";

test("items leave by time and then by arrival, even after others were dropped", () => {
  const queue = new TimedQueue();
  const items = Array.from({ length: 9_000 }, (_, key) => ({
    collection: `${key}`,
    key,
    subject: { timeMs: (key * 37) % 50 },
  }));
  for (const item of items) queue.push(item, item.subject.timeMs);
  for (let end = queue.size; end > 0; ) end = queue.retain(({ key }) => Number(key) % 3 > 0, end, 7);
  deepEqual(
    Array.from({ length: queue.size }, () => queue.pop()),
    items.filter(({ key }) => key % 3 > 0).sort((a, b) => a.subject.timeMs - b.subject.timeMs),
  );
});
