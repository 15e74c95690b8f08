import { deepEqual, equal, rejects } from "node:assert/strict";
import { getEventListeners } from "node:events";
import { describe, it } from "node:test";
import { orAborted } from "./abort.ts";
import { tryWithin, withTimeout } from "./timeout.ts";

/** Timers that fire only when the test says so. */
function manualTimers() {
  const pending = new Map<() => void, number>();
  return {
    after(delayMs: number, callback: () => void) {
      pending.set(callback, delayMs);
      return { cancel: () => void pending.delete(callback) };
    },
    delays: () => [...pending.values()],
    fire() {
      for (const callback of pending.keys()) callback();
    },
  };
}

const hang = (signal: AbortSignal): Promise<never> => orAborted(new Promise<never>(() => {}), signal);

describe("withTimeout", () => {
  it("aborts the task with the given reason when the time is up", async () => {
    const timers = manualTimers();
    const result = withTimeout(timers, { timeoutMs: 50, reason: () => new Error("late") }, hang);
    deepEqual(timers.delays(), [50]);
    timers.fire();
    await rejects(result, /late/);
  });
});

describe("tryWithin", () => {
  it("resolves with undefined on a timeout, even if the task throws a different error", async () => {
    const timers = manualTimers();
    const result = tryWithin(timers, { timeoutMs: 50 }, (signal) => hang(signal).catch(() => Promise.reject("own")));
    timers.fire();
    equal(await result, undefined);
  });

  it("counts whichever comes first, the timeout or the caller's abort", async () => {
    const timers = manualTimers();
    const [early, late] = [new AbortController(), new AbortController()];
    const aborted = tryWithin(timers, { timeoutMs: 50, signal: early.signal }, hang);
    const timedOut = tryWithin(timers, { timeoutMs: 50, signal: late.signal }, hang);
    early.abort(new Error("stop"));
    timers.fire();
    late.abort();
    await rejects(aborted, /stop/);
    equal(await timedOut, undefined);
  });
});

for (const run of [withTimeout, tryWithin]) {
  describe(`${run.name}, before the time is up`, () => {
    it("passes on the task's outcome, and leaves no timer or listener behind", async () => {
      const timers = manualTimers();
      const limit = { timeoutMs: 50, signal: new AbortController().signal };
      equal(await run(timers, limit, async () => 7), 7);
      await rejects(
        run(timers, limit, () => Promise.reject(new Error("broken"))),
        /broken/,
      );
      deepEqual([timers.delays(), getEventListeners(limit.signal, "abort")], [[], []]);
    });

    it("rejects with the reason of a signal that has already aborted", () =>
      rejects(run(manualTimers(), { timeoutMs: 50, signal: AbortSignal.abort(new Error("stop")) }, hang), /stop/));
  });
}
