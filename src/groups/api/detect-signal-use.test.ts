import { equal } from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { watchUse } from "./detect-signal-use.ts";

test("detects every way of observing a signal, and code that ignores it", async () => {
  const ways: readonly (readonly [string, (signal: AbortSignal) => unknown, boolean])[] = [
    ["not at all", () => 1, false],
    ["`aborted`", ({ aborted }) => aborted, true],
    ["`throwIfAborted`", attempt, true],
    ["a listener", (signal) => signal.addEventListener("abort", () => {}), true],
    ["`onabort`", (signal) => (signal.onabort = () => {}), true],
    ["a call that takes it", (signal) => sleep(1, undefined, { signal }).catch(() => {}), true],
    ["another signal", (signal) => AbortSignal.any([signal]), true],
  ];
  for (const [way, look, isHeard] of ways) {
    const controller = new AbortController();
    const wasHeard = watchUse(controller);
    controller.abort();
    equal(wasHeard(), false, way);
    await look(controller.signal);
    equal(wasHeard(), isHeard, way);
  }
});

function attempt(signal: AbortSignal): void {
  try {
    signal.throwIfAborted();
  } catch {}
}
