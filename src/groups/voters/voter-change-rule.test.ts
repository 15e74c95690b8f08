import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "../../../test/support/property.ts";
import { LIMITS } from "../../env/index.ts";
import type { MemberId } from "../../raft/index.ts";
import { decideMembership, type MembershipView, votersTarget } from "./voter-change-rule.ts";

const ids = (...names: string[]): MemberId[] => names as MemberId[];
const set = (...names: string[]): Set<MemberId> => new Set(ids(...names));
const FIVE = ids("a", "b", "c", "d", "e");

function closes(closing: string[], successors: string[] = []) {
  return {
    closing: set(...closing),
    due: set(...closing),
    successors: ids(...successors),
    nextLeaders: set(...successors),
  };
}

function view(change: Partial<MembershipView>): MembershipView {
  return {
    self: "a" as MemberId,
    voters: ids("a", "b", "c"),
    promotable: [],
    dead: new Set(),
    leaving: new Set(),
    writtenOff: new Set(),
    heard: set("a", "b", "c", "d", "e", "f"),
    maxVoters: 5,
    floor: 3,
    volatile: new Set(),
    ...change,
  };
}

const rows: readonly (readonly [title: string, view: Partial<MembershipView>, expected: string])[] = [
  ["a full group stays as it is", {}, "none"],
  ["one learner waits for the next odd number", { promotable: ids("d") }, "none"],
  ["two learners make five", { promotable: ids("d", "e") }, "add d -> a b c d"],
  ["nobody is added while a voter is missing", { promotable: ids("d", "e"), heard: set("a", "b", "d", "e") }, "none"],
  [
    "an even number is completed although a voter is missing",
    { voters: ids("a", "b", "c", "d"), promotable: ids("e"), heard: set("a", "b", "c", "e") },
    "add e -> a b c d e",
  ],
  ["an even number is completed", { voters: ids("a", "b", "c", "d"), promotable: ids("e") }, "add e -> a b c d e"],
  ["no more than the most", { voters: ids("a", "b", "c", "d", "e"), promotable: ids("f", "g") }, "none"],
  [
    "of more voters than any group may have, a silent one goes",
    { voters: ids("a", "b", "c", "d", "e", "f"), heard: set("a", "d", "e") },
    "remove b -> a c d e f",
  ],
  ["a dead voter stays while nobody can follow it", { dead: set("c") }, "none"],
  ["a dead voter goes when a learner is there", { dead: set("c"), promotable: ids("d") }, "remove c -> a b"],
  ["above the floor, a dead voter goes without a learner", { voters: FIVE, dead: set("e") }, "remove e -> a b c d"],
  ["a floor of five keeps it", { voters: FIVE, dead: set("e"), floor: 5 }, "none"],
  [
    "below the floor, a learner is added before the next dead voter goes",
    { voters: ids("a", "b", "c", "d"), dead: set("d"), promotable: ids("f"), floor: 5 },
    "add f -> a b c d f",
  ],
  ["a floor of four is reached again", { promotable: ids("d"), floor: 4 }, "add d -> a b c d"],
  ["a closing voter goes above the floor", { voters: FIVE, closes: closes(["e"]) }, "remove e -> a b c d"],
  ["but not in the first second", { voters: FIVE, closes: { ...closes(["e"]), due: set() } }, "none"],
  ["and not if all close", { voters: FIVE, closes: closes(["a", "b", "c", "d", "e"]) }, "none"],
  ["at the floor, its successor comes first", { closes: closes(["c"], ["d"]) }, "add d -> a b c d"],
  ["even while a voter is missing", { closes: closes(["c"], ["d"]), heard: set("a", "c", "d") }, "add d -> a b c d"],
  ["without a successor, it keeps its vote", { closes: closes(["c"]) }, "none"],
  [
    "members without a disk do not enlarge a group on disk",
    { promotable: ids("d", "e"), volatile: set("d", "e") },
    "none",
  ],
  ["or replace a voter on disk", { dead: set("c"), promotable: ids("d"), volatile: set("d") }, "none"],
  ["or succeed one", { closes: closes(["c"], ["d"]), volatile: set("d") }, "none"],
  ["but they replace each other", { dead: set("c"), promotable: ids("d"), volatile: set("c", "d") }, "remove c -> a b"],
  ["and fill the floor", { voters: ids("a", "b"), promotable: ids("d"), volatile: set("d") }, "add d -> a b d"],
  ["if most voters stay on disk", { voters: ids("a"), promotable: ids("d", "e"), volatile: set("d", "e") }, "none"],
  ["a group does not shrink into memory", { voters: FIVE, dead: set("c"), volatile: set("d", "e") }, "none"],
  ["and the learner follows", { voters: ids("a", "b"), promotable: ids("d") }, "add d -> a b d"],
  ["who asks to go, goes without a learner", { leaving: set("b") }, "remove b -> a c"],
  ["who leaves goes before the dead", { leaving: set("b"), dead: set("c"), promotable: ids("d") }, "remove b -> a c"],
  ["who is written off goes without a learner", { writtenOff: set("c") }, "remove c -> a b"],
  [
    "of several that are written off one goes at a time",
    { voters: ids("a", "b", "c", "d", "e"), writtenOff: set("d", "e"), heard: set("a", "b", "c") },
    "remove d -> a b c e",
  ],
  ["who leaves goes before who is written off", { leaving: set("b"), writtenOff: set("c") }, "remove b -> a c"],
  ["a leader does not write itself off", { writtenOff: set("a") }, "none"],
  ["nobody is written off if the rest is no majority", { writtenOff: set("c"), heard: set("a") }, "none"],
  ["the leader is never removed by itself", { leaving: set("a") }, "none"],
  ["the last voter stays", { voters: ids("a"), leaving: set("a") }, "none"],
  [
    "a last voter that leaves takes any learner",
    { voters: ids("a"), leaving: set("a"), promotable: ids("d") },
    "add d -> a d",
  ],
  ["a lone voter waits for two learners", { voters: ids("a"), promotable: ids("d") }, "none"],
  ["no change without a majority of the new voters", { dead: set("c"), promotable: ids("d"), heard: set("a") }, "none"],
  ["nothing by a leader that hears nobody", { leaving: set("b"), heard: set("a") }, "none"],
];

describe("the voters of a group", () => {
  for (const [title, change, expected] of rows) {
    it(title, () => {
      const decided = decideMembership(view(change));
      equal(
        decided === undefined ? "none" : `${decided.type} ${decided.member} -> ${decided.voters.join(" ")}`,
        expected,
      );
    });
  }

  it("target the largest odd number that the maximum and the member count allow", () => {
    deepEqual(
      [0, 1, 2, 3, 4, 5, 6, 9].map((members) => votersTarget(members, 5)),
      [0, 1, 1, 3, 3, 5, 5, 5],
    );
    deepEqual(
      [3, 5].map((members) => votersTarget(members, 4)),
      [3, 3],
    );
  });

  it("changes one voter at a time, to voters of whom a majority was heard, and never shrinks below the floor for failures alone", () => {
    const names = ["a", "b", "c", "d", "e", "f"];
    const some = fc.subarray(names);
    fc.assert(
      fc.property(some, some, some, some, some, some, (others, promotable, dead, leaving, lost, heard) => {
        const voters = ids(...new Set(["a", ...others])).sort();
        const given = view({
          voters,
          promotable: ids(...promotable).filter((learner) => !voters.includes(learner)),
          dead: set(...dead),
          leaving: set(...leaving),
          writtenOff: set(...lost),
          heard: set("a", ...heard),
        });
        const change = decideMembership(given);
        if (change === undefined) return;
        equal(Math.abs(change.voters.length - voters.length), 1);
        equal(change.voters.filter((voter) => given.heard.has(voter)).length * 2 > change.voters.length, true);
        equal(change.voters.includes("a" as MemberId), true);
        const isAsked = given.leaving.has(change.member) || given.writtenOff.has(change.member);
        const isSurplus = voters.length > LIMITS.votersMax || (given.dead.has(change.member) && voters.length > 3);
        if (change.type === "remove") equal(isAsked || isSurplus || given.promotable.length > 0, true);
      }),
      { numRuns: 5_000 },
    );
  });
});
