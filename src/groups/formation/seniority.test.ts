import { equal } from "node:assert/strict";
import { it } from "node:test";
import { statusOf } from "../../../test/support/groups/kit.ts";
import { type PeerId, UniqueId } from "../../identity/index.ts";
import { encodeIncarnation } from "../log/start-positions.ts";
import type { PrecedenceStatus } from "../peers/precedence-codec.ts";
import type { RaftNode } from "../raft-node/raft-node.ts";
import { Seniority } from "./seniority.ts";

const MINUTE_MS = 60_000;
const idOf = (start: number) => encodeIncarnation(new Uint8Array(16), { start, hasState: false, raisesTerms: true });
// The wall clock of the older group's creator was ahead.
const [OURS, THEIRS] = [idOf(1e15), idOf(2e15)];

/**
 * An initial member whose group meets a serving one with commands at a bootstrap address, `afterMs` after it formed.
 *
 * @param precedence - what the other leader reports. Undefined for 0.4.0
 */
function meet(afterMs: number, precedence: Partial<PrecedenceStatus> | undefined) {
  let nowMs = 0;
  const peer = UniqueId.from("leader") as PeerId;
  const reported = precedence && { precedence: { isAgeExact: true, ...precedence } as PrecedenceStatus };
  const serving = { role: "voter", canVote: true, isServing: true, leader: peer, position: 1 } as const;
  const connection = { peer, status: statusOf({ incarnation: THEIRS, ...serving, ...reported }) };
  const all: (typeof connection)[] = [];
  const context = {
    env: { clock: { monotonicUs: () => nowMs * 1_000 } },
    runtime: {},
    connections: { all, get: () => all[0] },
    defersToThisNode: () => precedence?.senior === OURS,
  };
  const seniority = new Seniority(context as never, {
    get: () => undefined,
    bootstrapPeers: [peer],
    hasDeparted: () => false,
  });
  const raftNode = { incarnation: OURS, role: "voter", isOpen: false, timeMs: 0 } as RaftNode;
  seniority.update(raftNode);
  nowMs = afterMs;
  all.push(connection);
  seniority.record(connection);
  return (laterMs = 0): boolean => {
    nowMs += laterMs;
    seniority.update(raftNode);
    return seniority.outrankedBy === THEIRS;
  };
}

it("a group that meets an older one within its first hour stays outranked after that hour", () => {
  const isOutranked = meet(59 * MINUTE_MS, { ageMs: 90 * MINUTE_MS });
  equal(isOutranked(), true);
  equal(isOutranked(120 * MINUTE_MS), true);
});

it("a group that is over an hour old when it meets an older one is not outranked", () => {
  equal(meet(61 * MINUTE_MS, { ageMs: 90 * MINUTE_MS })(), false);
});

it("a group is not outranked by one that has a similar age, runs 0.4.0, or defers to it", () => {
  equal(meet(MINUTE_MS, { ageMs: MINUTE_MS + 1_000 })(), false);
  equal(meet(MINUTE_MS, undefined)(), false);
  equal(meet(MINUTE_MS, { ageMs: 90 * MINUTE_MS, senior: OURS })(), false);
});
