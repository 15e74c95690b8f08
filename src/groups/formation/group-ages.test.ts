import { deepEqual } from "node:assert/strict";
import { it } from "node:test";
import { encodeIncarnation } from "../log/start-positions.ts";
import { GroupAges } from "./group-ages.ts";

const START_MS = 1_700_000_000_000;
const DAY_MS = 86_400_000;
const idOf = (hasState: boolean) =>
  encodeIncarnation(new Uint8Array(16), { start: START_MS * 1_000, hasState, raisesTerms: true });

/** The bounds of an incarnation's age, 60 s into its group time. */
function boundsOf({ wallMs = 0, reportedMs = 0, isExact = false, hasState = false }): number[] {
  const ages = new GroupAges({ monotonicUs: () => 0, wallMs: () => START_MS + wallMs });
  const own = { incarnation: idOf(hasState), timeMs: START_MS + 60_000 };
  ages.record(own.incarnation, reportedMs, isExact);
  // A late report changes nothing.
  ages.record(own.incarnation, 0, false);
  return [ages.minMs(own), ages.maxMs(own)];
}

it("an age that members have passed on ignores the wall clock", () => {
  for (const wallMs of [-DAY_MS, DAY_MS])
    deepEqual(boundsOf({ wallMs, reportedMs: 90_000, isExact: true }), [90_000, 90_000]);
});

it("after a restart of all members, the wall clock can only add to the age or put it in doubt", () => {
  deepEqual(boundsOf({ wallMs: DAY_MS }), [60_000, DAY_MS]);
  deepEqual(boundsOf({ wallMs: 10_000 }), [60_000, Number.POSITIVE_INFINITY]);
});

it("a restored or recovered group is never young, and keeps its age when all members restart", () => {
  deepEqual(boundsOf({ reportedMs: 5_000, isExact: true, hasState: true }), [60_000, Number.POSITIVE_INFINITY]);
});
