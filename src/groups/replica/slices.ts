import type { Env, Scope } from "../../env/index.ts";

/** Snapshot work yields to the event loop after this time. */
export const SLICE_US = 1_500;
/** A slice also ends after this many steps, because a simulated clock does not advance during a slice. */
const SLICE_STEPS = 256;

/** Runs small steps for the duration of one slice. @returns true if the last step reported that no work is left */
export function workSlice({ clock }: Pick<Env, "clock">, step: () => boolean): boolean {
  const endUs = clock.monotonicUs() + SLICE_US;
  for (let count = 0; count < SLICE_STEPS && clock.monotonicUs() < endUs; count++) if (step()) return true;
  return false;
}

/** Yields to the event loop between two slices. @returns false if the scope has closed, because closing waits for this work */
export async function nextTurn(scope: Scope, pauseMs = 0): Promise<boolean> {
  await scope.sleep(pauseMs).catch(() => {});
  return !scope.isClosed;
}

/** Runs small steps until one reports that no work is left, and yields to the event loop between slices. @throws the signal's reason */
export async function runInSlices(
  env: Pick<Env, "clock" | "after">,
  signal: AbortSignal | undefined,
  step: () => boolean,
): Promise<void> {
  for (;;) {
    signal?.throwIfAborted();
    if (workSlice(env, step)) return;
    await new Promise<void>((next) => env.after(0, next));
  }
}
