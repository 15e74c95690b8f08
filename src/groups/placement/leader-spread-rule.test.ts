import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "../../../test/support/property.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { movesOf } from "./leader-spread-rule.ts";

const PEERS = Array.from({ length: 7 }, (_, at) => UniqueId.from(`node ${at}`) as PeerId).sort();

interface Group {
  readonly id: UniqueId;
  readonly voters: readonly PeerId[];
  leader: PeerId;
}

/** Groups that are all led by their first voter, as they are after they form. */
function groupsOf(voterSets: readonly (readonly PeerId[])[]): Group[] {
  return voterSets.map((voters, at) => ({ id: UniqueId.from(`group ${at}`), voters, leader: voters[0] as PeerId }));
}

/**
 * Lets the nodes take turns until none has a move. Each sees only its own groups.
 *
 * @returns the number of moves
 */
function settle(groups: readonly Group[], order: readonly PeerId[] = PEERS): number {
  let count = 0;
  for (let before = -1; count > before; ) {
    before = count;
    for (const self of order) {
      const seen = groups
        .filter(({ voters }) => voters.includes(self))
        .map((real) => ({ ...real, real, candidates: real.leader === self ? without(real.voters, self) : [] }));
      const [move] = movesOf(self, seen);
      if (move === undefined) continue;
      move.group.real.leader = move.to;
      ok(++count <= 3 * groups.length, "leaders keep moving");
    }
  }
  return count;
}

const without = (peers: readonly PeerId[], peer: PeerId): PeerId[] => peers.filter((other) => other !== peer);
const loadsOf = (groups: readonly Group[], peers: readonly PeerId[]): number[] =>
  peers.map((peer) => groups.filter(({ leader }) => leader === peer).length);

const voterSet = fc.subarray(PEERS, { minLength: 1, maxLength: 5 });
const order = fc.shuffledSubarray(PEERS, { minLength: PEERS.length });

describe("spreading leaders", () => {
  it("ends exactly even if all groups have the same voters, and moves no group twice", () => {
    fc.assert(
      fc.property(voterSet, fc.integer({ min: 1, max: 20 }), order, (voters, count, turns) => {
        const groups = groupsOf(Array.from({ length: count }, () => voters));
        equal(settle(groups, turns), count - Math.ceil(count / voters.length));
        const loads = loadsOf(groups, voters);
        ok(Math.max(...loads) - Math.min(...loads) <= 1, String(loads));
      }),
      { numRuns: 15 },
    );
  });

  it("ends for any overlapping voters, and no node then leads two more of a kind than a less loaded voter", () => {
    const kinds = fc.array(fc.tuple(voterSet, fc.integer({ min: 1, max: 5 })), { maxLength: 10, size: "max" });
    fc.assert(
      fc.property(kinds, order, (given, turns) => {
        const groups = groupsOf(given.flatMap(([voters, count]) => Array.from({ length: count }, () => voters)));
        settle(groups, turns);
        for (const { leader, voters } of groups) {
          for (const other of without(voters, leader)) {
            const shared = groups.filter((group) => group.voters.includes(leader) && group.voters.includes(other));
            const alike = shared.filter((group) => group.voters.join() === voters.join());
            const gaps = [shared, alike].map((some) => loadsOf(some, [leader, other]).reduce((a, b) => a - b));
            ok(Math.min(...gaps) <= 1, String(gaps));
          }
        }
      }),
      { numRuns: 20 },
    );
  });

  it("ends nearly even if no two groups have the same voters", () => {
    const triples = PEERS.flatMap((a, i) =>
      PEERS.slice(i + 1).flatMap((b, j) => PEERS.slice(i + j + 2).map((c) => [a, b, c])),
    );
    const groups = groupsOf(triples);
    deepEqual(loadsOf(groups, PEERS), [15, 10, 6, 3, 1, 0, 0]);
    settle(groups);
    const loads = loadsOf(groups, PEERS);
    ok(Math.max(...loads) <= 7 && Math.min(...loads) >= 3, String(loads));
  });

  it("ranks voters as version 0.3.0 does", () => {
    const [self, ...others] = PEERS as [PeerId, ...PeerId[]];
    const groups = groupsOf([PEERS, PEERS.slice(0, 6)]).map((group) => ({ ...group, candidates: others.slice(0, 5) }));
    const moves = movesOf(self, groups).map(({ group, to }) => `${groups.indexOf(group)}>${PEERS.indexOf(to)}`);
    equal(moves.join(" "), "0>1 0>2 0>3 0>5 1>2 1>3 1>5");
  });

  it("leaves a node's only shared group alone, however many groups it leads by itself", () => {
    const [self, other] = PEERS as [PeerId, PeerId];
    equal(settle(groupsOf([[self], [self], [self], [self, other]])), 0);
  });
});
