import { equal } from "node:assert/strict";
import { test } from "node:test";
import { StallDetector } from "./event-loop-block-detector.ts";

test("a caller that blocks in every tick holds its calls for only one more task", () => {
  const alarm = { nowMs: 0 };
  const timers: { dueMs: number; run: () => void }[] = [];
  const after = (ms: number, run: () => void) => timers.push({ dueMs: alarm.nowMs + ms, run });
  const tick = (): void => {
    for (const timer of timers.splice(0)) {
      if (timer.dueMs <= alarm.nowMs) timer.run();
      else timers.push(timer);
    }
  };
  let releasedMs: number | undefined;
  const wakeUp = new StallDetector({ after, everyAligned: () => {} } as never, alarm as never, () => {
    releasedMs = alarm.nowMs;
  });
  alarm.nowMs = 2_000;
  equal(wakeUp.isBehind(alarm.nowMs), true);
  for (; alarm.nowMs < 10_000 && releasedMs === undefined; alarm.nowMs += 2_000) tick();
  equal(releasedMs, 4_000);
});
