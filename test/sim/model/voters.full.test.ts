import { equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { exploreVoters, type VoterBounds, type VoterProblem, type VoterViolation } from "./voters.ts";

const QUIET = { expect: 3, kills: 0, returns: 0 };

describe("votes follow the members that stay, in every order of closes, kills and returns", () => {
  const settings: readonly (readonly [title: string, bounds: VoterBounds])[] = [
    ["ten members close", { ...QUIET, members: "dddddddddd", voters: 5 }],
    ["six members close or are killed", { ...QUIET, members: "dddddd", voters: 5, kills: 3 }],
    ["five members restart", { ...QUIET, members: "ddddd", voters: 5, kills: 1, returns: 2 }],
    ["four members restart", { ...QUIET, members: "dddd", voters: 3, kills: 2, returns: 3 }],
    ["a floor of four", { ...QUIET, members: "ddddd", voters: 4, expect: 4, kills: 2, returns: 1 }],
    ["a floor of five", { ...QUIET, members: "dddddd", voters: 5, expect: 5, kills: 2, returns: 1 }],
    ["scripts next to a group on disk", { ...QUIET, members: "ddddmm", voters: 3, kills: 2, returns: 1 }],
    ["a third voter in memory", { ...QUIET, members: "ddmmd", voters: 3, kills: 2, returns: 1 }],
  ];
  for (const [title, bounds] of settings) {
    it(title, (t) => {
      const result = exploreVoters(bounds);
      t.diagnostic(`${result.states} states, ${result.steps} steps`);
      equal(result.violation?.kind, undefined, `${result.violation?.kind}: ${result.violation?.trace.join("; ")}`);
      ok(result.good > 0);
    });
  }
});

describe("the search finds the mistake if", () => {
  const problems: readonly (readonly [VoterProblem, VoterViolation, Partial<VoterBounds>])[] = [
    ["closing voters exit at once", "a close costs the quorum", { members: "dddddd" }],
    ["dead voters are never removed", "a restart would cost the quorum", { kills: 1 }],
    ["there is no floor", "the group shrinks below its floor", {}],
    ["disks are ignored", "a vote goes to memory", { members: "dddmm", voters: 3 }],
  ];
  for (const [problem, violation, bounds] of problems) {
    it(problem, (t) => {
      const found = exploreVoters({ ...QUIET, members: "ddddd", voters: 5, ...bounds, problem }).violation;
      t.diagnostic(found?.trace.join("; ") ?? "");
      equal(found?.kind, violation);
    });
  }
});
