import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { atEndOfTurn, queueMicrotask } from "../waits/end-of-tick.ts";
import { Scope } from "../waits/scope.ts";
import { realEnv } from "./real-env.ts";

describe("the real environment", () => {
  it("holds back what is due next month", async () => {
    const { after } = realEnv();
    const fired: string[] = [];
    const timers = [2 ** 31, 30 * 86_400_000, Number.POSITIVE_INFINITY].map((ms) =>
      after(ms, () => fired.push(`${ms}`)),
    );
    // Node lets a timer that is too long for it fire after a millisecond.
    await new Promise<void>((resolve) => after(20, resolve));
    for (const timer of timers) timer.cancel();
    deepEqual(fired, []);
  });

  it("keeps running while a test suite mocks timers and clocks", async (t) => {
    const { mock } = t;
    const env = realEnv();
    const scope = new Scope(env, () => {});
    mock.timers.enable({ apis: ["setTimeout", "setInterval", "setImmediate", "Date"], now: 1_000 });
    // The test runner's own streams use these too, so their calls are held back until the end instead of dropped.
    const held: (() => void)[] = [];
    const hold = (callback: (...args: unknown[]) => void, ...args: unknown[]) =>
      void held.push(() => callback(...args));
    mock.method(globalThis, "queueMicrotask", hold);
    mock.method(process, "nextTick", hold);
    t.after(() => {
      mock.reset();
      for (const callback of held) process.nextTick(callback);
    });
    mock.method(performance, "now", () => 7);
    const [startUs, seen] = [env.clock.monotonicUs(), [] as string[]];
    await new Promise<void>((resolve) => queueMicrotask(resolve));
    await new Promise<void>((resolve) => atEndOfTurn(resolve));
    await new Promise<void>((resolve) => env.after(0, resolve));
    await new Promise<void>((resolve) => {
      const every = scope.every(1, () => {
        seen.push("every");
        if (seen.length < 3) return;
        every.cancel();
        resolve();
      });
    });
    await scope.sleep(1);
    ok(env.clock.monotonicUs() > startUs);
    ok(env.clock.wallMs() > 1_000_000);
    equal(Date.now(), 1_000, "it is mocked for others");
  });
});
