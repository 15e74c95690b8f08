import { equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { type Exploration, explore } from "./explore.ts";
import {
  ALL_MERGE_RULES,
  type GroupFormation,
  initialMemberOf,
  isSettled,
  type MergeRules,
  type MergeSetting,
  type MergeViolation,
  mergeSteps,
  type World,
} from "./lone-initial-members.ts";

const ALL: readonly MergeViolation[] = [
  "a command is given up",
  "a read missed a command",
  "nobody is left",
  "a term comes again",
];
const STATES_MAX = 4_000_000;

function keyOf(world: World): string {
  const bits = ({ isOpen, hasAnswered, isUsed }: GroupFormation): number => +isOpen + 2 * +hasAnswered + 4 * +isUsed;
  return world.map((one) => [one.term, bits(one), one.asks, one.takenBy, one.into, one.missed].join()).join("|");
}

function run(terms: readonly number[], change: Partial<MergeSetting> = {}): Exploration<MergeViolation> {
  const setting = { rules: ALL_MERGE_RULES, termMax: 3, foundersMax: terms.length, ...change };
  const start = terms.map((term, node) => initialMemberOf(node, term));
  const stepsFrom = (world: World) => mergeSteps(world, setting);
  return explore({ start, stepsFrom, keyOf, isGood: isSettled }, ALL, STATES_MAX);
}

describe("single-member groups that meet late merge, and every result that callers got still holds", () => {
  const settings: readonly (readonly [title: string, terms: readonly number[], change: Partial<MergeSetting>])[] = [
    ["two, in any terms", [1, 1], { termMax: 5 }],
    ["three", [1, 1, 1], {}],
    ["two, of whom each may be restarted before it follows, and found again", [1, 1], { foundersMax: 4, termMax: 4 }],
  ];
  for (const [title, terms, change] of settings) {
    it(title, (t) => {
      const result = run(terms, change);
      t.diagnostic(`${result.states} states, ${result.steps} steps`);
      equal(result.violation?.kind, undefined, result.violation?.trace.join("; "));
      equal(result.stuck, undefined);
      ok(result.good > 0);
    });
  }
});

describe("each rule is needed", () => {
  const needed: readonly (readonly [rule: keyof MergeRules, founders: number, violation: MergeViolation])[] = [
    ["asksInSilence", 2, "a command is given up"],
    ["answersAreFresh", 2, "a command is given up"],
    ["takerStopsAsking", 3, "a term comes again"],
    ["readsCount", 2, "a read missed a command"],
    ["laterTerm", 2, "a term comes again"],
    ["termIsKept", 2, "a term comes again"],
  ];
  for (const [rule, initialMembers, violation] of needed) {
    it(rule, (t) => {
      const terms = Array.from({ length: initialMembers }, () => 1);
      const found = run(terms, {
        rules: { ...ALL_MERGE_RULES, [rule]: false },
        foundersMax: initialMembers + 1,
      }).violation;
      t.diagnostic(found?.trace.join("; ") ?? "");
      equal(found?.kind, violation);
    });
  }
});
