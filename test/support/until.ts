import { setImmediate, setTimeout as sleep } from "node:timers/promises";

interface Polling {
  /** By default, the condition is checked on every event-loop tick. */
  readonly everyMs?: number;
  /** By default, the test runner's deadline ends the wait. */
  readonly withinMs?: number;
}

/** Polls a condition in real time. Use it only if there is no event to await, such as for the other end of a socket. */
export async function until(
  condition: () => boolean | Promise<boolean>,
  { everyMs, withinMs }: Polling = {},
): Promise<void> {
  const options = withinMs === undefined ? {} : { signal: AbortSignal.timeout(withinMs) };
  while (!(await condition())) {
    if (everyMs === undefined) await setImmediate(undefined, options);
    else await sleep(everyMs, undefined, options);
  }
}
