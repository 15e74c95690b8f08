import { badOption, kindOf } from "../../env/index.ts";

/** The option that selects a state machine's clock. */
export interface ClockOption {
  /**
   * Set this to `"wall"` if a command compares the time with a date. By default, the group's clock pauses while all
   * voters are down, and never makes up for it. With `"wall"`, it jumps forward to the latest time that the wall clocks
   * of a majority of the voters have reached, so a lease that you build on `timeMs` can end early. It still never goes
   * backward. You can add or remove this option without a new `version`.
   */
  readonly clock?: "wall" | undefined;
}

/** @throws `bad-option` */
export function checkClock(clock: unknown): ClockOption["clock"] {
  if (clock === undefined || clock === "wall") return clock;
  const got = typeof clock === "string" ? JSON.stringify(clock.slice(0, 80)) : kindOf(clock);
  throw badOption("clock", `must be "wall" or omitted, got ${got}`);
}
