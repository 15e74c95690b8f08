import { deepEqual, equal, rejects } from "node:assert/strict";
import { getEventListeners } from "node:events";
import { describe, it } from "node:test";
import { orAborted, whenAborted, whenAnyAborted, withAnySignal } from "./abort.ts";

const listeners = (signal: AbortSignal): number => getEventListeners(signal, "abort").length;

describe("whenAborted", () => {
  it("calls all listeners once, in order, with the reason", () => {
    const controller = new AbortController();
    const told: string[] = [];
    for (const who of ["one", "two", "three"]) {
      whenAborted(controller.signal, (reason) => told.push(`${who} ${reason}`));
    }
    controller.abort("enough");
    controller.abort("again");
    deepEqual(told, ["one enough", "two enough", "three enough"]);
  });

  it("does not call listeners that were removed, even by another listener", () => {
    const controller = new AbortController();
    const told: string[] = [];
    const ends = [1, 2, 3, 4].map((number) =>
      whenAborted(controller.signal, () => {
        told.push(`${number}`);
        ends[2]?.();
      }),
    );
    ends[1]?.();
    ends[1]?.();
    controller.abort();
    deepEqual(told, ["1", "4"]);
  });

  it("calls the others even if one throws, and does not hide that bug", async () => {
    const controller = new AbortController();
    const bug = new Error("a bug");
    const told: string[] = [];
    whenAborted(controller.signal, () => {
      throw bug;
    });
    whenAborted(controller.signal, () => told.push("other"));
    const uncaught = new Promise((resolve) => process.setUncaughtExceptionCaptureCallback(resolve));
    try {
      controller.abort();
      deepEqual(told, ["other"]);
      equal(await uncaught, bug);
    } finally {
      process.setUncaughtExceptionCaptureCallback(null);
    }
  });

  it("takes a callback that is given twice for two", () => {
    const controller = new AbortController();
    let count = 0;
    const callback = (): void => void count++;
    const end = whenAborted(controller.signal, callback);
    whenAborted(controller.signal, callback);
    end();
    controller.abort();
    equal(count, 1);
  });

  it("has one listener on a signal while any callback is registered", () => {
    const { signal } = new AbortController();
    for (let round = 0; round < 2; round++) {
      equal(listeners(signal), 0);
      const ends = Array.from({ length: 100 }, () => whenAborted(signal, () => {}));
      equal(listeners(signal), 1);
      for (const end of ends) end();
    }
    equal(listeners(signal), 0);
    whenAborted(undefined, () => {})();
  });

  it("ignores callbacks added after the abort, even while others are being called", () => {
    const controller = new AbortController();
    let isTold = false;
    whenAborted(controller.signal, () => {
      whenAborted(controller.signal, () => {
        isTold = true;
      });
    });
    controller.abort();
    equal(isTold, false);
    whenAborted(controller.signal, () => {
      isTold = true;
    })();
    equal(isTold, false);
  });
});

describe("whenAnyAborted", () => {
  it("calls back once, for the first signal, and leaves no listener behind", () => {
    const [one, two] = [new AbortController(), new AbortController()];
    const told: unknown[] = [];
    whenAnyAborted([undefined, one.signal, two.signal], (reason) => told.push(reason));
    two.abort("two");
    one.abort("one");
    deepEqual(told, ["two"]);
    equal(listeners(one.signal) + listeners(two.signal), 0);
    const end = whenAnyAborted([new AbortController().signal], () => told.push("never"));
    end();
    end();
    equal(told.length, 1);
  });
});

describe("withAnySignal", () => {
  it("gives a signal that aborts with the first, before or while the task runs", async () => {
    const [one, two] = [new AbortController(), new AbortController()];
    const reasonOf = (signal: AbortSignal): Promise<unknown> =>
      new Promise((resolve) => {
        if (signal.aborted) resolve(signal.reason);
        else signal.addEventListener("abort", () => resolve(signal.reason));
      });
    const waiting = withAnySignal([one.signal, undefined, two.signal], reasonOf);
    two.abort("two");
    equal(await waiting, "two");
    equal(await withAnySignal([one.signal, two.signal], reasonOf), "two");
    equal(listeners(one.signal) + listeners(two.signal), 0);
  });

  it("leaves no listener behind, however the task ends", async () => {
    const { signal } = new AbortController();
    equal(await withAnySignal([signal], async () => 5), 5);
    await rejects(
      withAnySignal([signal], () => Promise.reject(new Error("no"))),
      { message: "no" },
    );
    equal(listeners(signal), 0);
  });
});

describe("orAborted", () => {
  it("handles a failure after an abort, so that it does not crash the process", async () => {
    const unheard: unknown[] = [];
    const note = (cause: unknown): void => void unheard.push(cause);
    process.on("unhandledRejection", note);
    try {
      for (const isEarly of [true, false]) {
        const controller = new AbortController();
        const reason = new Error("given up");
        if (isEarly) controller.abort(reason);
        const waiting = orAborted(Promise.reject(new Error("failed later")), controller.signal);
        if (!isEarly) controller.abort(reason);
        await rejects(waiting, reason);
      }
      // Node tells of a rejection once the microtasks are done.
      await new Promise((resolve) => setImmediate(resolve));
      deepEqual(unheard, []);
    } finally {
      process.off("unhandledRejection", note);
    }
  });
});
