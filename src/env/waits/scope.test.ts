import { deepEqual, equal, rejects, throws } from "node:assert/strict";
import { getEventListeners } from "node:events";
import { describe, it } from "node:test";
import { VirtualWorld } from "../virtual/world.ts";
import { checkDelay, Scope } from "./scope.ts";

/** A scope on virtual time, and what its tasks failed with. */
async function withScope(
  play: (scope: Scope, failures: unknown[], sleep: (ms: number) => Promise<void>) => Promise<void>,
): Promise<void> {
  const world = new VirtualWorld({ seed: 1 });
  const env = world.env("node");
  const failures: unknown[] = [];
  const scope = new Scope(env, (cause) => failures.push(cause));
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => env.after(ms, resolve));
  await world.run(() => play(scope, failures, sleep));
}

describe("a scope", () => {
  it("runs timers while it is open, and none after", () =>
    withScope(async (scope, failures, sleep) => {
      const seen: string[] = [];
      scope.after(10, () => seen.push("once"));
      const every = scope.every(4, () => seen.push("every"));
      scope.after(5, () => seen.push("cancelled")).cancel();
      await sleep(11);
      deepEqual(seen, ["every", "every", "once"]);
      every.cancel();
      every.cancel();
      scope.after(5, () => seen.push("too late"));
      await scope.close();
      scope.after(1, () => seen.push("after the close"));
      await sleep(50);
      equal(seen.length, 3);
      deepEqual(failures, []);
    }));

  it("allows any number of listening tasks without a leak warning", async () => {
    const warnings: Error[] = [];
    const note = (warning: Error): void => void warnings.push(warning);
    process.on("warning", note);
    await withScope(async (scope) => {
      for (let i = 0; i < 50; i++) {
        scope.spawn((signal) => new Promise((resolve) => signal.addEventListener("abort", () => resolve())));
      }
      await scope.close();
    });
    await new Promise(setImmediate);
    process.off("warning", note);
    deepEqual(warnings, []);
  });

  it("waits for its tasks as it closes, and aborts them", () =>
    withScope(async (scope, failures, sleep) => {
      let ended = false;
      scope.spawn(async (signal) => {
        await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
        await sleep(5);
        ended = true;
        throw new Error("of no interest any more");
      });
      await scope.close("over");
      equal(ended, true);
      equal(scope.signal.reason, "over");
      deepEqual(failures, []);
      scope.spawn(() => Promise.reject(new Error("never begun")));
      await scope.close();
    }));

  it("waits for work that a caller awaits, and reports its outcome only to that caller", () =>
    withScope(async (scope, failures, sleep) => {
      equal(await scope.run(async () => 5), 5);
      await rejects(
        scope.run(() => Promise.reject(new Error("for the caller"))),
        { message: "for the caller" },
      );
      let ended = false;
      const running = scope.run(async () => {
        await sleep(5);
        ended = true;
        throw new Error("too late");
      });
      const told = rejects(running, { message: "too late" });
      await scope.close(new Error("over"));
      equal(ended, true);
      await told;
      await rejects(
        scope.run(async () => 5),
        { message: "over" },
      );
      deepEqual(failures, []);
    }));

  it("reports a failure to its owner, and stays open", () =>
    withScope(async (scope, failures, sleep) => {
      scope.spawn(() => Promise.reject("a task"));
      scope.after(1, () => {
        throw new Error("a timer");
      });
      await sleep(2);
      deepEqual(failures.map(String), ["a task", "Error: a timer"]);
      equal(scope.isClosed, false);
      await scope.close();
    }));

  it("a sleep ends by time, by its signal, and by the close", () =>
    withScope(async (scope, _failures, sleep) => {
      await scope.sleep(5);
      const controller = new AbortController();
      const aborted = rejects(scope.sleep(1_000, controller.signal), { message: "no more" });
      controller.abort(new Error("no more"));
      await aborted;
      await rejects(scope.sleep(1, AbortSignal.abort(new Error("before"))), { message: "before" });
      const closed = rejects(scope.sleep(1_000), { message: "closing" });
      await sleep(1);
      await scope.close(new Error("closing"));
      await closed;
      await rejects(scope.sleep(1), { message: "closing" });
    }));

  it("a sleep may last months or forever, and an invalid delay is rejected", () =>
    withScope(async (scope, _failures, sleep) => {
      const over: number[] = [];
      const sleeps = [2 ** 31, 2 ** 50, Number.POSITIVE_INFINITY].map((ms) =>
        scope.sleep(ms).then(() => over.push(ms)),
      );
      await scope.sleep(-5);
      await sleep(1_000);
      deepEqual(over, []);
      await rejects(scope.sleep(Number.NaN), { code: "bad-option" });
      const closed = Promise.allSettled(sleeps);
      await scope.close();
      deepEqual(
        (await closed).map(({ status }) => status),
        ["rejected", "rejected", "rejected"],
      );
    }));

  it("sleeps leave nothing at a signal that outlives them", () =>
    withScope(async (scope) => {
      const { signal } = new AbortController();
      await Promise.all(Array.from({ length: 100 }, () => scope.sleep(1, signal)));
      equal(getEventListeners(signal, "abort").length, 0);
      equal(getEventListeners(scope.signal, "abort").length, 0);
    }));
});

it("any number or numeric string is a delay; anything else is named in the error", () => {
  for (const ms of [0, -5, 0.5, 2 ** 31, 2 ** 60, Number.POSITIVE_INFINITY]) equal(checkDelay("ms", ms), ms);
  equal(checkDelay("ms", "250"), 250);
  for (const ms of [Number.NaN, undefined, null, "", "soon", {}, [], true, 5n]) {
    throws(() => checkDelay("pauseMs", ms), {
      code: "bad-option",
      details: { option: "pauseMs" },
      message: /a number of milliseconds/,
    });
  }
});
