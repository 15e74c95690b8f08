import { deepEqual, equal } from "node:assert/strict";
import { describe, it } from "node:test";
import type { MemberId } from "../../raft/index.ts";
import { findSwap, type VoteClaim } from "./vote-swap-rule.ts";

/**
 * Each member is a digit, which is its rank. The first voter leads.
 *
 * @returns the newcomer and the displaced voter
 */
function swapOf(
  voters: string,
  learners: string,
  traits: Readonly<Record<string, Partial<VoteClaim>>> = {},
  inMemory = "",
) {
  const ids = (text: string) => [...text] as MemberId[];
  const claimOf = (id: MemberId): VoteClaim => {
    return { rank: Number(id), neverForms: false, neverLeads: false, isWilling: true, ...traits[id] };
  };
  const claims = new Map(ids(voters + learners).map((id) => [id, claimOf(id)]));
  const view = { self: voters[0] as MemberId, voters: ids(voters), floor: 3, volatile: new Set(ids(inMemory)), claims };
  const swap = findSwap({ ...view, ordinalOf: () => undefined, zoneOf: () => undefined }, ids(learners));
  return swap && [swap.newcomer, swap.displaced, ...swap.nextLeaders].join("");
}

const NEVER_FORMS = { neverForms: true };
const NEVER_LEADS = { neverLeads: true, isWilling: false };

describe("a learner takes a vote", () => {
  it("from the voter with the worst claim, and only if its own is better", () => {
    equal(swapOf("045", "21"), "15");
    equal(swapOf("012", "3"), undefined);
    equal(swapOf("012", "3", { 3: { rank: 2 } }), undefined);
    equal(swapOf("012", "3", { 1: NEVER_FORMS }), "31");
    equal(swapOf("123", "0", { 0: NEVER_FORMS }), undefined);
  });

  it("from the leader only if another voter is willing to lead", () => {
    equal(swapOf("531", "0"), "0513");
    equal(swapOf("531", "0", { 1: NEVER_LEADS, 3: NEVER_LEADS }), "03");
  });

  it("never below the floor, or above five voters", () => {
    deepEqual([swapOf("12", "0"), swapOf("123456", "0")], [undefined, undefined]);
  });

  it("without a disk only in an in-memory group, and only because it may form", () => {
    equal(swapOf("012", "3", { 2: NEVER_FORMS }, "3"), undefined);
    equal(swapOf("012", "3", { 2: NEVER_FORMS }, "23"), undefined);
    equal(swapOf("012", "3", { 2: NEVER_FORMS }, "0123"), "32");
    equal(swapOf("123", "0", {}, "123"), undefined);
  });

  it("although it never leads, if most voters still may", () => {
    equal(swapOf("123", "0", { 0: NEVER_LEADS }), "03");
    equal(swapOf("123", "0", { 0: NEVER_LEADS, 2: NEVER_LEADS }), "02");
  });
});
