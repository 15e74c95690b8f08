import { clearTimeout, setTimeout } from "node:timers";
import type { Env } from "../env.ts";
import { realEnv } from "./real-env.ts";

/** The clock and the timers of code that belongs to no node, such as a ticket validator. */
export type RunningEnv = Pick<Env, "clock" | "after">;

// Captured at load time: see `real-env.ts`.
const system = { setTimeout, clearTimeout };
let simulated: Env | undefined;
let real: RunningEnv | undefined;

/**
 * Returns the clock and timers of the running code. In a simulation they belong to the node whose event is running, so
 * keep the result across an `await`. In a real process, the timers last at most 24 days and do not keep the process
 * alive, because no node cancels them.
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

/**
 * Returns a whole `Env` for code that a node calls without passing one, such as a storage factory. Its timers keep the
 * process alive.
 */
export function nodeEnv(): Env {
  return simulated ?? realEnv();
}

/** A simulated world calls it before each event, and with `undefined` before other code runs again. */
export function setSimulatedEnv(env: Env | undefined): void {
  simulated = env;
}
