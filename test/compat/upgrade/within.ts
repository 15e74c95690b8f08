import { setTimeout as sleep } from "node:timers/promises";

/** If a step takes longer, the service hangs. */
export const STEP_MS = 60_000;

/** Waits for the steps of a trial. @throws after `STEP_MS` */
export async function within<T>(what: string, ...steps: Promise<T>[]): Promise<T[]> {
  const timeout = new AbortController();
  const late = sleep(STEP_MS, undefined, { signal: timeout.signal }).then(() => {
    throw new Error(`not within ${STEP_MS / 1_000} s: ${what}`);
  });
  try {
    return (await Promise.race([Promise.all(steps), late])) as T[];
  } finally {
    late.catch(() => {});
    timeout.abort();
  }
}
