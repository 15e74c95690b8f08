import { deepEqual, equal } from "node:assert/strict";
import { it } from "node:test";
import { FailedCommands } from "./failed-commands.ts";

const at = (index: number, ordinal = 0) => ({ index, ordinal });

it("the certainty of a failure only grows, except that a leader change makes an unrecorded one doubtful", () => {
  const failures = new FailedCommands();
  equal(failures.of(at(5)), undefined);
  failures.add(at(5), "certain");
  failures.add(at(5), "doubtful");
  equal(failures.of(at(5))?.certainty, "certain");
  failures.onLeaderChange();
  equal(failures.of(at(5))?.certainty, "doubtful");
  failures.add(at(5), "recorded");
  failures.onLeaderChange();
  equal(failures.isRecorded(at(5)), true);
});

it("the first error is kept until its caller has received it", () => {
  const failures = new FailedCommands();
  const cause = new Error("first");
  // A program can throw any value.
  failures.add(at(5, 1), "doubtful", { cause: undefined });
  failures.add(at(5), "doubtful", { cause });
  failures.add(at(5), "certain", { cause: new Error("second") });
  failures.onLeaderChange();
  failures.add(at(5), "recorded");
  equal(failures.of(at(5))?.thrown?.cause, cause);
  deepEqual(failures.of(at(5, 1))?.thrown, { cause: undefined });
  failures.forgetThrown(at(5));
  deepEqual(failures.of(at(5)), { certainty: "recorded" });
});

it("lists the failures in a range of the log, however long the range is", () => {
  const failures = new FailedCommands();
  for (const place of [at(3), at(5, 2), at(5, 7), at(9)]) failures.add(place, "doubtful");
  deepEqual(failures.between(3, 5), [at(5, 2), at(5, 7)]);
  deepEqual(failures.between(3, Number.MAX_SAFE_INTEGER), [at(5, 2), at(5, 7), at(9)]);
  deepEqual(failures.between(5, 5), []);
  deepEqual(new FailedCommands().between(0, Number.MAX_SAFE_INTEGER), []);
});

it("forgets failures that were compacted, and doubtful ones that a restored state covers", () => {
  const failures = new FailedCommands();
  failures.add(at(3), "recorded");
  failures.add(at(5), "recorded");
  failures.add(at(5, 1), "doubtful");
  failures.add(at(6), "doubtful");
  failures.applySeparately(at(3));
  failures.onRestored(5);
  deepEqual(failures.between(0, 9), [at(3), at(5), at(6)]);
  failures.forget(3);
  deepEqual(failures.between(0, 9), [at(5), at(6)]);
  equal(failures.isAppliedSeparately(at(3)), false);
});

it("a copy is independent of the original", () => {
  const failures = new FailedCommands();
  failures.add(at(3), "doubtful");
  const copy = failures.copy();
  copy.add(at(3, 1), "doubtful");
  copy.add(at(3), "recorded");
  deepEqual([failures.size, copy.size], [1, 2]);
  equal(failures.isRecorded(at(3)), false);
});
