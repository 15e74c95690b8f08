import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { ExpirySchedule } from "./expiry-schedule.ts";

const KEYS = 8_000;

test("replacing lifetimes checks a few items per command, and stale items stay a bounded share", () => {
  const lifetimes: { dueMs: number }[] = [];
  let checks = 0;
  const schedule = new ExpirySchedule(({ key, subject }) => {
    checks++;
    const lifetime = lifetimes[key as number];
    return lifetime === subject ? lifetime.dueMs : undefined;
  });
  let [checksMax, sizeMax] = [0, 0];
  for (let command = 0; command < 4 * KEYS; command++) {
    const key = (command * 7_919) % KEYS;
    const subject = { dueMs: command + ((command * 31) % 5_000) };
    if (lifetimes[key] !== undefined) schedule.recordStale();
    lifetimes[key] = subject;
    schedule.add({ collection: "map", key, subject });
    checks = 0;
    schedule.sweep();
    checksMax = Math.max(checksMax, checks);
    sizeMax = Math.max(sizeMax, schedule.size);
  }
  ok(checksMax <= 8, `${checksMax} checks`);
  ok(sizeMax < 1.5 * KEYS, `${sizeMax} items`);
});

test("one call checks a bounded number of renewed and stale items, and later calls reach the one that is due", () => {
  let [checks, isLater] = [0, false];
  const schedule = new ExpirySchedule(({ key }) => {
    checks++;
    if (key === "due") return 2;
    if (!isLater) return 1;
    return (key as number) % 2 === 0 ? undefined : 100;
  });
  for (let key = 0; key < 1_000; key++) schedule.add({ collection: "map", key, subject: {} });
  schedule.add({ collection: "map", key: "due", subject: {} });
  isLater = true;
  const due: unknown[] = [];
  while ((schedule.nextMs as number) <= 2) {
    checks = 0;
    due.push(...schedule.take(2, 50, 10).map(({ key }) => key));
    ok(checks <= 40, `${checks} checks`);
  }
  deepEqual([due, schedule.size], [["due"], 501]);
});
