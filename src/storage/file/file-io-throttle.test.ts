import { equal } from "node:assert/strict";
import { test } from "node:test";
import { clockOf } from "../../env/index.ts";
import { FileIoThrottle } from "./file-io-throttle.ts";

function setUp() {
  const time = { ms: 1_000 };
  const share = new FileIoThrottle(clockOf({ wallMs: () => time.ms, monotonicUs: () => time.ms * 1_000 }));
  /** A job runs for `tookMs`, and its result then waits for `lateMs`. */
  const finish = (tookMs: number, lateMs: number): void => {
    const queuedAtUs = time.ms * 1_000;
    time.ms += tookMs + lateMs;
    share.onResult(queuedAtUs, tookMs * 1_000);
  };
  return { time, share, finish };
}

test("a slow disk, or a job that waited behind a slow one, does not make the event loop wait", () => {
  const { time, share, finish } = setUp();
  const queuedAtUs = time.ms * 1_000;
  finish(3_000, 1);
  equal(share.waitMs, 0);
  time.ms += 1;
  share.onResult(queuedAtUs, 1_000);
  equal(share.waitMs, 0);
});

test("the share is a quarter of the delay, at most 40 ms, and prompt results do not extend it", () => {
  for (const [lateMs, shareMs] of [
    [60, 15],
    [10_000, 40],
  ] as const) {
    const { share, finish } = setUp();
    finish(1, lateMs);
    let spentMs = 0;
    for (; share.waitMs > 0; spentMs++) finish(1, 0);
    equal(spentMs, shareMs);
  }
});
