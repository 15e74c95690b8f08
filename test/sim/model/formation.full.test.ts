import { equal, notEqual, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import { type Exploration, explore } from "./explore.ts";
import { stepsFrom } from "./formation.ts";
import {
  ALL_RULES,
  hasMajority,
  initialState,
  type Kind,
  keyOf,
  type Rules,
  type Setting,
  type State,
  stateAfterLoss,
  type Violation,
} from "./state.ts";

const LOST: readonly Violation[] = ["begun anew beside a voter", "set aside with a command", "bound twice"];
const ALL: readonly Violation[] = ["two incarnations acknowledged", ...LOST];

/** The smallest bounds in which the question arises. */
const SMALL: Setting = {
  nodes: 3,
  expect: 3,
  rules: ALL_RULES,
  lossesMax: 0,
  incarnationsMax: 2,
  storesMax: 2,
  termMax: 2,
};

/** A state is good if a command was acknowledged, and its voters can go on. */
const isGood = (state: State): boolean =>
  state.incarnations.some((one, index) => one.acknowledged !== "" && hasMajority(state, index));

function run(change: Partial<Setting>, lookFor = ALL, from?: State): Exploration<Violation> {
  const setting = { ...SMALL, ...change };
  const start = from ?? initialState(setting);
  return explore({ start, stepsFrom: (state: State) => stepsFrom(state, setting), keyOf, isGood }, lookFor);
}
const without = (...names: readonly (keyof Rules)[]): Rules => ({
  ...ALL_RULES,
  ...Object.fromEntries(names.map((name) => [name, false])),
});
const sizeOf = ({ states, steps, good }: Exploration<Violation>): string =>
  `${states} states, ${steps} steps, ${good} states with a command`;

// Two incarnations can serve only if members and lost stores together make two sets of initial members. So they never do among fewer than 2n.
const safe: readonly (readonly [title: string, change: Partial<Setting>])[] = [
  ["3 of 3, stores set aside again and again", { storesMax: 3 }],
  ["3 of 3, logs that are truncated", { termMax: 3 }],
  ["3 of 3, two stores lost", { lossesMax: 2 }],
  ["2 of 3, stores set aside again and again", { expect: 2, storesMax: 3 }],
  ["2 of 3, logs that are truncated", { expect: 2, termMax: 3 }],
  ["2 of 3, of which one never forms", { expect: 2, kinds: ["current", "current", "never"] }],
];

describe("among fewer than 2n members at most one incarnation serves, and no command is set aside", () => {
  for (const [title, change] of safe) {
    it(title, (t) => {
      const result = run(change);
      equal(result.violation, undefined);
      // Without a good state the test would prove nothing.
      ok(result.good > 0);
      t.diagnostic(sizeOf(result));
    });
  }
});

describe("members that reach each other form one group, however many they are", () => {
  const many: Partial<Setting> = { nodes: 5, expect: 2, storesMax: 1, isReachable: true };

  it("2 of 5", (t) => {
    const result = run(many);
    equal(result.violation, undefined);
    ok(result.good > 0);
    t.diagnostic(sizeOf(result));
  });

  it("not if a leader relied on what it knew before it bound its store", (t) => {
    const found = run({ ...many, rules: without("asksAfterBinding") }).violation;
    equal(found?.kind, "begun anew beside a voter");
    t.diagnostic(found?.trace.join("; ") ?? "");
  });

  it("a group can always come to serve, although rivals hold each other back", () => {
    equal(run({ expect: 2, isReachable: true }).stuck, undefined);
  });
});

describe("as many new members as `expect` join a group that serves", () => {
  const scaleUp = (late: readonly Kind[], isSilenceShort: boolean): Exploration<Violation> =>
    run({ nodes: 4, expect: 2, lateFrom: 2, kinds: ["current", "current", ...late], isSilenceShort });
  const cases: readonly (readonly [late: readonly Kind[], isSilenceShort: boolean, isSafe: boolean])[] = [
    [["current", "current"], true, true],
    [["never", "never"], false, true],
    [["current", "never"], false, true],
    [["current", "current"], false, false],
  ];
  for (const [late, isSilenceShort, isSafe] of cases) {
    it(`${late.join(" and ")}, in a ${isSilenceShort ? "short" : "long"} silence: ${isSafe ? "one group" : "two"}`, (t) => {
      const result = scaleUp(late, isSilenceShort);
      equal(result.violation?.kind, isSafe ? undefined : "begun anew beside a voter");
      ok(result.good > 0);
      t.diagnostic(sizeOf(result));
    });
  }
});

describe("each rule is needed", () => {
  const needed: readonly (readonly [title: string, change: Partial<Setting>, violation: Violation])[] = [
    [
      "a store belongs to one incarnation",
      { expect: 2, storesMax: 1, rules: without("oneIncarnation") },
      "begun anew beside a voter",
    ],
    ["open comes before commands", { rules: without("openBeforeCommands") }, "set aside with a command"],
    ["the genesis on all voters", { lossesMax: 1, rules: without("genesisOnAll") }, "begun anew beside a voter"],
    ["open stores stay", { rules: without("openStays") }, "set aside with a command"],
  ];
  for (const [title, change, violation] of needed) {
    it(title, (t) => {
      const found = run(change, [violation]).violation;
      equal(found?.kind, violation);
      t.diagnostic(found?.trace.join("; ") ?? "");
    });
  }

  it("among 2n members and lost stores that cannot reach each other, two incarnations can serve", () => {
    equal(run({ expect: 2, lossesMax: 1 }).violation?.kind, "begun anew beside a voter");
  });
});

describe("as long as no store is lost, a group can always come to serve", () => {
  for (const expect of [2, 3]) {
    it(`${expect} of 3`, () => {
      equal(run({ expect }).stuck, undefined);
    });

    it(`${expect} of 3: not if open stores stayed forever`, (t) => {
      const { stuck } = run({ expect, rules: without("openMayFollow") });
      notEqual(stuck, undefined);
      t.diagnostic(stuck?.join("; ") ?? "");
    });
  }
});

describe("an in-memory group starts from scratch once all its voters are lost, and not before", () => {
  const inMemory: Partial<Setting> = { isVolatile: true, lossesMax: 3 };

  it("no command is given up that a voter still has, and nothing begins beside a voter", (t) => {
    const result = run(inMemory, LOST);
    equal(result.violation, undefined);
    ok(result.good > 0);
    t.diagnostic(sizeOf(result));
  });

  it("not if a voter gave up its copy when it is the last one", () => {
    equal(run({ ...inMemory, rules: without("copyStays") }, LOST).violation?.kind, "set aside with a command");
  });

  it("members that came back before the last voter was lost can always come to serve", () => {
    const change: Partial<Setting> = { ...inMemory, storesMax: 4 };
    equal(run(change, LOST, stateAfterLoss()).stuck, undefined);
    notEqual(run({ ...change, rules: without("lostMayFollow") }, LOST, stateAfterLoss()).stuck, undefined);
  });
});
