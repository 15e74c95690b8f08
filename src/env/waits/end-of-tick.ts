import { nextTick } from "node:process";

const SETTLED = Promise.resolve();
// Test suites mock `process.nextTick` for their own code.
const systemNextTick = nextTick;

/** Like the global function, which a test suite may have mocked. */
export function queueMicrotask(task: () => void): void {
  // A `catch` on the promise would cost a second promise and a second microtask.
  void SETTLED.then(() => {
    try {
      task();
    } catch (cause) {
      throwUncaught(cause);
    }
  });
}

/** Throws as an uncaught exception, not as an unhandled rejection. */
function throwUncaught(cause: unknown): void {
  systemNextTick(() => {
    throw cause;
  });
}

/**
 * Runs `task` at the end of this event-loop tick: after all microtasks, including nested ones, and before the next
 * timer or I/O. Messages that an application sends in one tick therefore go out together.
 *
 * It is not part of `Env`, because its timing is deterministic.
 */
export function atEndOfTurn(task: () => void): void {
  // A tick queued outside of a microtask would run before all microtasks.
  queueMicrotask(() => systemNextTick(task));
}
