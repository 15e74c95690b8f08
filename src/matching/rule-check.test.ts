import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import { candidate, idOf, NAMES } from "../../test/features/streams/matching-kit.ts";
import { RuleCheck } from "./rule-check.ts";

const INFINITE = Number.POSITIVE_INFINITY;

describe("a preference", () => {
  it("that throws, or returns no number, ranks a peer last; the first error is reported once", () => {
    const results: Record<string, () => unknown> = {
      ada: () => {
        throw new Error("of prefer");
      },
      bob: () => Number.NaN,
      cyd: () => "7",
      dan: () => undefined,
      eve: () => -5,
    };
    const check = new RuleCheck({}, ({ id }) => results[NAMES.find((name) => idOf(name) === id) ?? ""]?.() as number);
    const scores = ["ada", "bob", "cyd", "dan", "eve"].map((name) => check.score(candidate(name).peer));
    deepEqual(scores, [-INFINITE, -INFINITE, -INFINITE, -INFINITE, -5]);
    deepEqual(check.takeProblem(), { cause: new Error("of prefer") });
    equal(check.takeProblem(), undefined);
  });

  it("that is not there makes all equal", () => equal(new RuleCheck({}, undefined).score(candidate("ada").peer), 0));
});

describe("a rule", () => {
  it("is undecided about a peer without a round trip, if that is all", () => {
    const check = new RuleCheck({ tags: "good", maxRttMs: 5 }, undefined);
    const fit = (tags: readonly string[], rttMs?: number) =>
      check.fit(candidate("ada", rttMs === undefined ? { tags } : { tags, rttMs }).peer);
    deepEqual([fit(["good"]), fit([]), fit(["good"], 5), fit(["good"], 6)], ["unmeasured", "unfit", "fits", "unfit"]);
    equal(new RuleCheck({ tags: "good" }, undefined).fit(candidate("ada", { tags: ["good"] }).peer), "fits");
  });
});
