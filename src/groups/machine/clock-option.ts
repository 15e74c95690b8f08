import { badOption, kindOf } from "../../env/index.ts";
import { isApplicationMachine, type MachineRuntime } from "./runtime.ts";

/** The option that selects a state machine's clock. */
export interface ClockOption {
  /**
   * The clock that commands and timers use. It never goes backward, and you can change it without a new `version`.
   *
   * - `"wall"`, the default, jumps forward to the latest time that the wall clocks of a majority of the voters have
   *   reached.
   * - `"pausing"` stops while all voters are down, and never makes up for it. An outage then cannot end a lease that
   *   you build on `timeMs`, but the time falls behind the real date.
   */
  readonly clock?: "wall" | "pausing" | undefined;
}

/**
 * @returns the `clock` of the runtime, which is undefined for the pausing clock
 * @throws `bad-option`
 */
export function checkClock(clock: unknown = "wall"): MachineRuntime["clock"] {
  if (clock === "wall") return clock;
  if (clock === "pausing") return undefined;
  const got = typeof clock === "string" ? JSON.stringify(clock.slice(0, 80)) : kindOf(clock);
  throw badOption("clock", `must be "wall" or "pausing", got ${got}`);
}

/** mosaik's own state machines keep the pausing clock, so that an outage ends no lease of a lock, job or SQL writer. */
export function usesWallClock(runtime: MachineRuntime): boolean {
  return isApplicationMachine(runtime) && runtime.clock === "wall";
}
