import { equal } from "node:assert/strict";
import { test } from "node:test";
import { GroupClock } from "./group-clock.ts";

function setUp() {
  let nowUs = 0;
  const clock = new GroupClock(() => nowUs);
  clock.follow({ term: 1, timeMs: 1_000 });
  return { clock, pass: (ms: number) => void (nowUs += ms * 1_000) };
}

test("a leader's clock ignores what peers report during its term", () => {
  const { clock, pass } = setUp();
  const nowMs = clock.lead(clock.stamp);
  clock.record(clock.stamp, 21_000);
  pass(500);
  equal(nowMs(), 1_500);
});

test("an estimate counts only while the log ends in the term that it is based on", () => {
  const { clock } = setUp();
  clock.record({ term: 1, timeMs: 1_000 }, 21_000);
  equal(clock.nowMs, 21_000);
  clock.follow({ term: 2, timeMs: 1_200 });
  clock.record({ term: 1, timeMs: 1_000 }, 22_000);
  equal(clock.nowMs, 1_200);
});

test("a member that is catching up keeps an estimate until its log reaches that term", () => {
  const { clock } = setUp();
  clock.record({ term: 2, timeMs: 5_000 }, 60_000);
  equal(clock.nowMs, 1_000);
  clock.follow({ term: 2, timeMs: 4_000 });
  equal(clock.nowMs, 60_000);
});

test("a follower with a fast clock does not build up a lead over its leader", () => {
  const { clock, pass } = setUp();
  for (let second = 2; second <= 100; second++) {
    pass(1_090);
    clock.follow({ term: 1, timeMs: second * 1_000 });
  }
  equal(clock.nowMs, 100_000);
});
