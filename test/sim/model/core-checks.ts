/** What the tests of the model in `core.ts` assert about an exploration. */
import { equal, fail, ok } from "node:assert/strict";
import type { TestContext } from "node:test";
import type { Raft } from "../../../src/raft/index.ts";
import { CoreModel, type Scenario } from "./core.ts";
import { VIOLATIONS, type Violation } from "./core-invariants.ts";
import { printViolation } from "./core-trace.ts";
import { explore } from "./explore.ts";

export type Finding = Violation | "the goal is out of reach";

function search(Core: typeof Raft, scenario: Scenario, statesMax?: number) {
  const { violation, stuck, ...counts } = explore(new CoreModel(Core, scenario), VIOLATIONS, statesMax);
  // Without a goal, a dead end only means that an action is no longer possible.
  const isStuck = scenario.goal !== undefined && stuck !== undefined;
  const found = isStuck ? ({ kind: "the goal is out of reach", trace: stuck } as const) : violation;
  return { found, ...counts };
}

export function assertCorrect(t: TestContext, Core: typeof Raft, scenario: Scenario, statesMax?: number): void {
  const { found, states, steps, good } = search(Core, scenario, statesMax);
  if (found !== undefined) fail(printViolation(Core, scenario, found));
  // Without a good state the test would prove nothing.
  ok(good > 0);
  t.diagnostic(`${states} states, ${steps} steps`);
}

export function assertBroken(t: TestContext, Core: typeof Raft, scenario: Scenario, kind: Finding): void {
  const { found, states } = search(Core, scenario);
  equal(found?.kind, kind);
  t.diagnostic(`after ${states} states`);
}
