import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { type JobFindings, judgeJobs } from "./checker.ts";

const GOOD: JobFindings = {
  count: 3,
  starts: [0, 1, 2, 1, 1],
  finishes: [
    [1, 1, 1],
    [1, 1, 1],
  ],
  faults: { "kill-leader": 3, "kill-worker": 3, "kill-all": 1 },
  crashes: [],
  stalls: [],
};

test("a job that ran again is counted, and is no violation", () => {
  const { summary, exitCode } = judgeJobs(GOOD);
  deepEqual([exitCode, summary.jobs], [0, { added: 3, lost: 0, finishedTwice: 0, ranTwice: 1 }]);
});

test("a lost job, a second finish, differing members, a crash or a stall fails the run", () => {
  const changes: Partial<JobFindings>[] = [
    { starts: [0, 1] },
    { finishes: [[1, 0, 1]] },
    { finishes: [[1, 2, 1]] },
    { finishes: [...GOOD.finishes, [1, 1, 0]] },
    { crashes: [{ member: 0, status: "exit 1" }] },
    { stalls: ["no progress"] },
  ];
  for (const change of changes) equal(judgeJobs({ ...GOOD, ...change }).exitCode, 1, JSON.stringify(change));
});

test("a run with too few kills is inconclusive", () => {
  equal(judgeJobs({ ...GOOD, faults: { ...GOOD.faults, "kill-worker": 2 } }).exitCode, 3);
});
