import { clearTimeout, setTimeout } from "node:timers";
import type { Env } from "../env.ts";
import { realEnv } from "./real-env.ts";

/** The clock and the timers of code that belongs to no node, such as a ticket validator. */
export type RunningEnv = Pick<Env, "clock" | "after">;

// Taken when this module loads, for the reason that `real-env.ts` gives.
const system = { setTimeout, clearTimeout };
let simulated: Env | undefined;
let real: RunningEnv | undefined;

/**
 * Returns the time of the code that runs now. In a simulation it is that of the node whose event runs, so a caller keeps the result across an `await`.
 * In a real process its timers last 24 days at most, and keep no process alive, since no node closes them.
 */
export function runningEnv(): RunningEnv {
  if (simulated !== undefined) return simulated;
  real ??= {
    clock: realEnv().clock,
    after(delayMs, callback) {
      const timer = system.setTimeout(callback, delayMs).unref();
      return { cancel: () => system.clearTimeout(timer) };
    },
  };
  return real;
}

/** A simulated world calls it before each event, and with `undefined` before other code runs again. */
export function setSimulatedEnv(env: Env | undefined): void {
  simulated = env;
}
