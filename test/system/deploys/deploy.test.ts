import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import { repeatedJobsIn } from "./autoscale.ts";
import { splitGroupsIn } from "./blue-green.ts";
import { problemsOf } from "./deploy.ts";
import { splitsIn } from "./scale-ups.ts";

const report = { acknowledged: 3, slowestMs: 1, failures: [], pages: {} };

test("a write that is lost, came twice or failed is a problem, and nothing else is", () => {
  deepEqual(problemsOf({ ...report, page: { upTo: 3, ahead: [], twice: 0 } }), []);
  deepEqual(problemsOf({ ...report, page: { upTo: 1, ahead: [3], twice: 0 } }), [
    "of 3 acknowledged writes 2 are there, and 0 again",
  ]);
  deepEqual(problemsOf({ ...report, page: { upTo: 3, ahead: [], twice: 1 } }), [
    "of 3 acknowledged writes 3 are there, and 1 again",
  ]);
  deepEqual(problemsOf({ ...report, page: undefined }), ["of 3 acknowledged writes 0 are there, and 0 again"]);
  deepEqual(problemsOf({ ...report, failures: ["write 4: late"], page: { upTo: 4, ahead: [], twice: 0 } }), [
    "write 4: late",
  ]);
});

test("a job that started more than once is a problem", () => {
  deepEqual(repeatedJobsIn("1\n2\n12\n"), []);
  deepEqual(repeatedJobsIn("1\n2\n1\n"), ["job 1 ran 2 times"]);
});

test("a second ready group is a problem, and so is a lost write that a member acknowledged", () => {
  const pages = { ada: { upTo: 1, ahead: [3], twice: 0 } };
  deepEqual(splitsIn("ready ada 1f\nwrote ada 1\nwrote ada 3\nready bob 1f\n", pages), []);
  deepEqual(splitsIn("ready ada 1f\nwrote ada 1\nwrote ada 2\nready bob 2e\nwrote bob 1\n", pages), [
    "2 groups were ready",
    "2 of 3 writes that members acknowledged are lost",
  ]);
});

test("a group with two incarnations is a problem, and one that a member has not found yet is not", () => {
  const ada = { peer: "ada", groups: [{ id: "a1", incarnation: "1f", voters: [] }] };
  deepEqual(splitGroupsIn([ada, { peer: "bob", groups: [{ id: "a1", voters: [] }] }]), []);
  deepEqual(splitGroupsIn([ada, { peer: "bob", groups: [{ id: "a1", incarnation: "2e", voters: [] }] }]), [
    "group a1 was formed 2 times",
  ]);
});
