import type { Env, Timer } from "../env.ts";
import { LIMITS } from "../limits.ts";

const CHECK_MS = 5_000;

/** The warnings, which members and clients share. */
export const DEADLOCK = {
  lock: (locks: string): string =>
    `possible deadlock: a call has waited a minute for a lock of \`${locks}\` that this process holds. Locks are not reentrant, so pass the lease to nested code, and take several locks in a fixed order`,
  run: (queue: string): string =>
    `possible deadlock: \`run\` has waited a minute for a job of \`${queue}\` that cannot start until a handler of this process returns. In a handler, call \`add\`, or use a different queue`,
  close: (name: string): string =>
    `possible deadlock: \`close\` has waited a minute for a handler of \`${name}\`. A handler must not await the \`close\` that waits for it`,
  abandoned: (name: string): string =>
    `\`close\` has stopped waiting for a handler of \`${name}\`, which is still running: it must obey its \`signal\`, and must not await \`close\``,
};

/**
 * Calls `report` once, if the same thing has blocked a wait for `LIMITS.deadlockAfterMs`. That is only a suspicion,
 * because knowing who awaits whom would take async hooks, which slow every promise of the host. Cancel the timer when
 * the wait ends.
 *
 * @param blocker - returns a value that changes with any progress, or undefined while the wait does not depend on this
 * process
 */
export function watchForDeadlock(env: Pick<Env, "after">, blocker: () => unknown, report: () => void): Timer {
  let last: unknown;
  let blockedMs = 0;
  const check = (): void => {
    const now = blocker();
    blockedMs = now !== undefined && now === last ? blockedMs + CHECK_MS : 0;
    last = now;
    if (blockedMs >= LIMITS.deadlockAfterMs) report();
    else timer = env.after(CHECK_MS, check);
  };
  let timer = env.after(CHECK_MS, check);
  return { cancel: () => timer.cancel() };
}
