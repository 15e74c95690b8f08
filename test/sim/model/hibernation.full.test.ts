import { equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { exploreRest, type RestBounds, type RestProblem, type RestViolation } from "./hibernation.ts";

const STATES_MAX = 3_000_000;

describe("behind the heartbeat of two nodes, leases never overlap and a dead leader is never heard", () => {
  const settings: readonly (readonly [title: string, bounds: RestBounds])[] = [
    ["one group, with many faults", { groups: [0], beats: 3, offers: 2, faults: 3 }],
    ["one group, with many beats", { groups: [0], beats: 5, offers: 1, faults: 1 }],
    ["a leader on each node", { groups: [0, 1], beats: 4, offers: 2, faults: 1 }],
  ];
  for (const [title, bounds] of settings) {
    it(title, (t) => {
      const result = exploreRest(bounds, STATES_MAX);
      t.diagnostic(`${result.states} states, ${result.steps} steps`);
      equal(result.violation?.kind, undefined, result.violation?.trace.join("; "));
      ok(result.good > 0);
    });
  }
});

describe("the search finds the mistake if", () => {
  const problems: readonly (readonly [RestProblem, RestViolation, faults: number])[] = [
    ["a follower votes without leaving its seat", "two leases overlap", 1],
    ["a leader stops without releasing its seat", "a dead leader is heard", 1],
    ["changes are sent only once", "a dead leader is heard", 1],
    ["a restarted node keeps its session id", "a dead leader is heard", 1],
    ["a lease runs from the arrival of the echo", "two leases overlap", 1],
  ];
  for (const [problem, violation, faults] of problems) {
    it(problem, (t) => {
      const found = exploreRest({ groups: [0], beats: 4, offers: 1, faults, problem }).violation;
      t.diagnostic(found?.trace.join("; ") ?? "");
      equal(found?.kind, violation);
    });
  }
});
