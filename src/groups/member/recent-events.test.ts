import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { RecentEvents } from "./recent-events.ts";

/**
 * Adds traffic for ten seconds, and counts the ticks in turns of this length.
 *
 * @returns true if it was ever heavy
 */
function isEverHeavy(events: RecentEvents, perTick: number, turnTicks: number): boolean {
  let isHeavy = false;
  for (let tick = 0; tick < 400; tick += turnTicks) {
    for (let count = 0; count < perTick * turnTicks; count++) events.onTraffic();
    isHeavy ||= events.isTrafficHeavy;
    events.tick(turnTicks);
  }
  return isHeavy;
}

test("light traffic does not prolong the ticks that follow a change", () => {
  const events = new RecentEvents();
  events.onChange();
  equal(isEverHeavy(events, 1, 1), false);
  deepEqual([events.isCalm, events.isQuiet], [true, false]);
});

test("traffic is heavy by its rate, however rarely the ticks are counted", () => {
  for (const turnTicks of [1, 6, 40]) {
    equal(isEverHeavy(new RecentEvents(), 3, turnTicks), false);
    equal(isEverHeavy(new RecentEvents(), 5, turnTicks), true);
  }
});
