import { equal } from "node:assert/strict";
import { test } from "node:test";
import type { GroupProblems } from "../../env/index.ts";
import type { PendingTimer } from "../machine/timers.ts";
import { TimerDelays } from "./timer-delays.ts";

/** A leader whose oldest due timer is always a minute late. */
function leader() {
  const open = new Set<string>();
  const problems: Pick<GroupProblems, "begin" | "end"> = {
    begin: (code) => void open.add(code),
    end: (code) => void open.delete(code),
  };
  const delays = new TimerDelays("alarms", problems as GroupProblems);
  const overdue = { timer: { id: "a" } as PendingTimer, lateMs: 60_000, cause: "it is busy" };
  let nowMs = 0;
  delays.check(overdue, nowMs);
  /** Returns true if `timers-late` is open after these rounds. */
  return (count: number, eachMs: number, outcome: "accepted" | "rejected" = "accepted"): boolean => {
    for (let round = 0; round < count; round++) {
      nowMs += eachMs;
      if (outcome === "accepted") delays.onAccepted();
      else delays.onRejected(new Error("no answer"), nowMs - eachMs, nowMs);
      delays.check(overdue, nowMs);
    }
    return open.has("timers-late");
  };
}

test("one slow round does not make timers late, but two do", () => {
  const run = leader();
  equal(run(1, 16_000), false);
  equal(run(10, 5), false);
  equal(run(1, 16_000), true);
});

test("rejected rounds neither count as time behind nor restart the count", () => {
  const run = leader();
  equal(run(6, 1_000), false);
  equal(run(60, 500, "rejected"), false);
  equal(run(5, 1_000), false);
  equal(run(1, 1_000), true);
});
