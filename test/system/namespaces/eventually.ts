import { setTimeout as sleep } from "node:timers/promises";

/** Repeats `check` until it stops throwing, and returns its result. After the deadline, the last error is passed on. */
export async function eventually<T>(check: () => T | Promise<T>, withinMs = 60_000, pauseMs = 100): Promise<T> {
  for (const endMs = Date.now() + withinMs; ; await sleep(pauseMs)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() >= endMs) throw error;
    }
  }
}
