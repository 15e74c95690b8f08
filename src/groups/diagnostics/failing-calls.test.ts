import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { type ErrorCode, mosaikError, PROBLEM_KINDS, type ProblemCode } from "../../env/index.ts";
import { CallOutcomes } from "../stats/call-outcomes.ts";
import { FailingCalls } from "./failing-calls.ts";

/** Returns whether a member is in an outage after its calls have failed every ten seconds. */
function isOutage(code: ErrorCode, open: ProblemCode, { state = "online", forMs = 60_000 } = {}): boolean {
  let nowMs = 0;
  const outcomes = new CallOutcomes(() => nowMs * 1_000);
  const options = {
    env: { clock: { monotonicMs: () => nowMs } },
    problems: { all: [{ code: open }], begin() {}, end() {} },
    stats: { outcomes },
    connections: { all: [{ status: { isFull: true } }] },
    member: { state },
  };
  const calls = new FailingCalls(options as never, () => false);
  for (; nowMs < forMs; nowMs += 10_000) {
    outcomes.onError(0, mosaikError(code as "closed", "it failed"));
    calls.check();
  }
  return calls.isOutage;
}

const PROBLEMS = Object.keys(PROBLEM_KINDS) as ProblemCode[];

test("no problem hides failing calls from the critical alert", () => {
  for (const code of ["group-offline", "outcome-unknown", "overloaded", "group-full", "storage-full"] as const)
    deepEqual(
      PROBLEMS.filter((problem) => !isOutage(code, problem)),
      [],
      code,
    );
});

test("a command that throws is no outage, whatever else is wrong", () => {
  deepEqual(
    PROBLEMS.filter((problem) => isOutage("command-failed", problem)),
    [],
  );
});

test("a member that is joining has half an hour, unless it cannot join", () => {
  equal(isOutage("group-offline", "waiting", { state: "joining", forMs: 30 * 60_000 }), false);
  equal(isOutage("group-offline", "waiting", { state: "joining", forMs: 31 * 60_000 }), true);
  equal(isOutage("group-offline", "store-lost", { state: "joining" }), true);
});
