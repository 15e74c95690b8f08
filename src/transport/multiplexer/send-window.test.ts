import { equal, ok, throws } from "node:assert/strict";
import { test } from "node:test";
import { type Clock, LIMITS } from "../../env/index.ts";
import { DecodeError } from "../../wire/index.ts";
import { SendWindow } from "./send-window.ts";

const KiB = 1024;

/** Simulates a receiver that reads at a fixed pace. Returns the final width of the window. */
function widthAt(bytesPerMs: number): number {
  let nowUs = 0;
  const window = new SendWindow({ monotonicUs: () => nowUs } as Clock);
  for (let round = 0; round < 20; round++) {
    if (round === 0) window.begin();
    const bytes = window.room;
    ok(bytes > 0, "it never stops for good");
    window.onSent(bytes);
    nowUs += Math.ceil((bytes / bytesPerMs) * 1_000);
    window.onRead(bytes);
  }
  return window.room;
}

test("as much is in flight as the receiver reads in half a second, within its bounds", () => {
  equal(widthAt(100_000), LIMITS.carriedWindowBytes);
  ok(Math.abs(widthAt(200) - 100_000) < KiB);
  equal(widthAt(1), LIMITS.carriedWindowBytesMin);
});

test("a line that is far, and not slow, gets a whole window", () => {
  let nowUs = 0;
  const window = new SendWindow({ monotonicUs: () => nowUs } as Clock);
  for (let round = 0; round < 10; round++) {
    if (round === 0) window.begin();
    const bytes = window.room;
    window.onSent(bytes);
    nowUs += 150_000;
    window.onRead(bytes);
  }
  equal(window.room, LIMITS.carriedWindowBytes);
});

test("news that come in a burst do not make a slow line look quick", () => {
  let nowUs = 0;
  const window = new SendWindow({ monotonicUs: () => nowUs } as Clock);
  for (let round = 0; round < 20; round++) {
    if (round === 0) window.begin();
    const half = Math.floor(window.room / 2);
    window.onSent(2 * half);
    nowUs += 2 * half * 10;
    for (let i = 0; i < 2; i++) window.onRead(half);
  }
  ok(window.room < 51_000, `${window.room} bytes at 100 a millisecond`);
});

test("after a rest it begins with little: the line may have become slow", () => {
  let nowUs = 0;
  const window = new SendWindow({ monotonicUs: () => nowUs } as Clock);
  window.begin();
  window.onSent(30_000);
  nowUs += 2_000;
  window.onRead(30_000);
  equal(window.room, LIMITS.carriedWindowBytes);
  window.begin();
  equal(window.room, LIMITS.carriedWindowBytes, "the pace is known");
  nowUs += 2_000_000;
  window.begin();
  equal(window.room, LIMITS.carriedWindowBytesMin);
});

test("room for what was never sent is refused", () => {
  const window = new SendWindow({ monotonicUs: () => 0 } as Clock);
  window.onSent(10);
  window.onRead(10);
  throws(() => window.onRead(1), DecodeError);
});

test("unreported reads from before a message do not make a slow link look fast", () => {
  let nowUs = 0;
  const window = new SendWindow({ monotonicUs: () => nowUs } as Clock);
  window.begin();
  window.onSent(15_500);
  nowUs += 10_000_000;
  window.begin();
  window.onSent(1_500);
  nowUs += 25_000;
  window.onRead(17_000);
  equal(window.room, LIMITS.carriedWindowBytesMin);
});
