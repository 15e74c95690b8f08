import { deepEqual } from "node:assert/strict";
import { it } from "node:test";
import type { Clock } from "../../env/index.ts";
import type { JobRecord, QueueCollection } from "../state/queue/index.ts";
import { PostponedJobs } from "./postponed-jobs.ts";

const jobOf = (id: string, state = "waiting") =>
  ({ id, addedAtMs: 1, state, hasEnded: state !== "waiting" }) as JobRecord;

/**
 * Postpones two jobs, of which the first ends after five minutes.
 *
 * @returns whether the second is still postponed after 11 and 16 minutes
 */
function afterFirstEnds(state: string, isLocal: boolean): boolean[] {
  let nowMs = 0;
  const postponed = new PostponedJobs({ monotonicMs: () => nowMs } as Clock, 3_000, isLocal);
  const entries = new Map(["first", "second"].map((id) => [id, jobOf(id)]));
  const isPostponedAt = (minute: number, id = "second"): boolean => {
    nowMs = minute * 60_000;
    postponed.onStart(jobOf(id));
    return postponed.nextDelayMs(jobOf(id), { entries } as unknown as QueueCollection) !== undefined;
  };
  isPostponedAt(0, "first");
  isPostponedAt(0);
  entries.set("first", jobOf("first", state));
  isPostponedAt(5);
  return [isPostponedAt(11), isPostponedAt(16)];
}

it("the ten minutes start over when a different worker completes a job that this one cannot decode", () => {
  deepEqual(afterFirstEnds("done", true), [true, false]);
  deepEqual(afterFirstEnds("failed", true), [false, false]);
  deepEqual(afterFirstEnds("done", false), [false, false]);
});
